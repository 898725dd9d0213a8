#!/usr/bin/env bash
# test-nat.sh JOURNEY [BINARIES]: tests clusters with servers behind NAT, on the machines of servers.sh (`make soak`). It uses the
# release binaries in BINARIES (default: bin). The journeys are:
#
#   replace   a first server behind 1:1 NAT is replaced, and a CI login keeps working
#   hidden    two public servers, and two at sites with no inbound ports, survive network faults and an upgrade
#   relay     the only public server is replaced while a site is offline, and again after it has died
#   sites     one project runs at five sites with slow links, and gets good and bad releases while one site is offline
#
# Environment:
#   OUTAGE=300       the seconds for which an uplink stays cut
#   ROUND_TRIP=300   the round trip of each uplink, in milliseconds
#   LOSS=2           the percentage of packets that each uplink loses in each direction
#   BULK_LOSS=0      the loss while binaries and images are copied, which loss makes very slow
#   KEEP=1           leaves the machines running for scripts/lab/servers.sh, and prints their SERVERS_DIR
#   STEPS='A B'      runs only these functions of this script. Set SERVERS_DIR to run them on machines that were kept.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/../.."
journey=${1:-}
case $journey in
    replace) places=(cloud public public) ;;
    hidden) places=(public public site1 site2) ;;
    relay) places=(public public site1) ;;
    sites) places=(public site1 site2 site3 site4 site5) ;;
    *) echo "test-nat: name a journey: replace, hidden, relay or sites" >&2; exit 2 ;;
esac
logged_servers=$(seq ${#places[@]})
source scripts/test/journey-lib.sh
use_lab nat "${2:-bin}"

# Hidden servers are not always reachable over SSH.
on() { "$machines" console "$1" sh -c "$2" < /dev/null; }

# web_service NAME VERSION SETTING: prints a service for https://NAME.example.com, which uses the database.
web_service() {
    cat << END
  $1:
    build: .
    command: [sh, -c, "echo version $2 > /srv/index.html; exec httpd -f -h /srv"]
    depends_on: [db]
    stop_grace_period: 1s
    x-ports: [{service: http, host: $1.example.com, port: 80, config: {tls: true}}]
    $3
END
}

# database [SETTING]: prints the start of a compose file, with a database whose writes survive a power cut.
database() {
    cat << END
volumes: {data: {}}
services:
  db:
    build: .
    command: [redis-server, --dir, /data, --appendonly, "yes", --appendfsync, always, --protected-mode, "no"]
    volumes: ["data:/data"]
    ${1:-}
END
}

# request N CURL_ARGUMENT...: sends a request to server N and verifies its certificate. A hidden server is called from its LAN.
request() {
    local place=${places[$1 - 1]} curl=(curl -fsS -m 15 "${@:2}")
    case $place in
        site*) "$machines" "$place" run "${curl[@]}" --cacert "$SERVERS_DIR/router/pebble.crt" --connect-to "::192.168.0.$((6 + $1)):" ;;
        *) laptop "${curl[@]}" --connect-to "::server$1:" ;;
    esac
}

# writes N SERVICE...: posts a new value to each service through server N. The response must list every value acknowledged so far.
writes() {
    local service value list missing
    for service in "${@:2}"; do
        value=$service-$EPOCHREALTIME
        list=$(request "$1" -d "$value" "https://$service.example.com/cgi-bin/add") || return 1
        grep -qxF "$value" <<< "$list" || { echo "the response lacks $value: $list"; return 1; }
        echo "$value" >> "$work/written"
        ! missing=$(grep -vxFf <(echo "$list") "$work/written") || { echo "lost writes: $missing"; return 1; }
    done
}

# serves_version VERSION N SERVICE...
serves_version() {
    local service
    for service in "${@:3}"; do
        eventually has "version $1" request "$2" "https://$service.example.com"
        eventually writes "$2" "$service"
    done
}

# recovers WHAT COMMAND...: prints how long it takes until the command succeeds, including the time of the command itself.
recovers() {
    local start=$SECONDS
    eventually "${@:2}"
    echo "      $1: recovered in $((SECONDS - start)) s" >&3
}

# alive N...: checks that exactly these servers are listed as alive.
alive() {
    diff <(printf 'server%s\n' "$@") <(sctl cluster nodes --output json | jq -r '.[].node | select(.status == "alive").name' | sort)
}

healthy() {
    eventually alive "$@"
    eventually sctl cluster health
}

# Replacing the first server

# runner NAME ARGUMENT...: runs sctl on a CI runner, which has its own logins.
runner() {
    mkdir -p "$work/$1"
    laptop env HOME="$work/$1" sctl "${@:2}"
}

# deploy_from RUNNER VERSION
deploy_from() {
    { database; web_service web "$2" 'deploy: {replicas: 2}'; } > compose.yaml
    runner "$1" deploy
}

sets_up_a_server_behind_nat() {
    sctl cluster init root@server1
    sctl access grant ci --role deploy --apps shop > "$work/ci.login"
}

deploys_from_ci() {
    runner ci login "$work/ci.login"
    deploy_from ci 1 2>&1 | tee "$work/deployed"
    serves_version 1 1 web
    # The DNS record is correct, so there must be no advice to change it.
    ! grep -E 'DNS|10\.0\.0\.7' "$work/deployed"
}

adds_two_servers_at_another_provider() {
    for number in 2 3; do sctl node add root@server$number; done
    healthy 1 2 3
    deploy_from ci 2
    for number in 1 2 3; do serves_version 2 $number web; done
}

keeps_the_only_server_in_dns() {
    refused web.example.com sctl node remove server1 --uninstall
    writes 1 web
}

removes_the_first_server() {
    "$machines" dns web.example.com 2
    sctl node remove server1 --uninstall
    on 1 '! command -v stellar'
    "$machines" router ip link set cloud1 down
    for number in 2 3; do serves_version 2 $number web; done
    healthy 2 3
}

upgrades_without_the_first_server() {
    sctl cluster upgrade --binary "$work/other"
    runs "$work/other" 2 3
    healthy 2 3
}

deploys_from_ci_again() {
    deploy_from ci 3
    for number in 2 3; do serves_version 3 $number web; done
}

# The login file is older than the remaining servers, so a runner that has never connected needs an address.
deploys_from_a_new_runner() {
    runner new login --addr web.example.com "$work/ci.login"
    deploy_from new 4
    serves_version 4 2 web
}

calls_its_own_host_name_without_hairpin_nat() {
    local nft=(nsenter "--net=/run/netns/${SERVERS_DIR##*/}-cloud1" nft)
    "${nft[@]}" 'table ip hairpin { chain block { type filter hook prerouting priority raw; iifname lan ip daddr 203.0.113.7 drop; }; }'
    # This busybox cannot verify certificates, so check for the proxy's redirect to HTTPS.
    eventually has https://web.example.com sctl exec shop.db -- sh -c 'timeout 10 wget -S -O - http://web.example.com 2>&1; true'
    "${nft[@]}" delete table ip hairpin
}

replace() {
    steps sets_up_a_server_behind_nat deploys_from_ci calls_its_own_host_name_without_hairpin_nat
    steps adds_two_servers_at_another_provider keeps_the_only_server_in_dns \
        removes_the_first_server upgrades_without_the_first_server deploys_from_ci_again deploys_from_a_new_runner never_crashed
}

# Hidden servers

both_sites() { for site in site1 site2; do "$machines" $site "$@"; done; }
set_loss() { both_sites quality "${ROUND_TRIP:-300}" "$1"; }

# deploy_to_sites VERSION. `web` is at the database's site. `remote` is at the other site, so its queries need a relay.
deploy_to_sites() {
    {
        database 'x-stellar: {node: server3}'
        web_service web "$1" 'x-stellar: {node: server3}'
        web_service remote "$1" 'x-stellar: {node: server4}'
    } > compose.yaml
    sctl deploy
    for number in 1 2; do serves_version "$1" $number web remote; done
}

adds_hidden_servers() {
    set_loss "${BULK_LOSS:-0}"
    sctl cluster init root@server1
    for number in 2 3 4; do sctl node add root@server$number; done
    both_sites close-ssh
    healthy 1 2 3 4
}

serves_a_hidden_app_over_https() { deploy_to_sites 1; }

deploys_over_lossy_uplinks() {
    set_loss "${LOSS:-2}"
    deploy_to_sites 2
    has PONG sctl exec shop.remote -- redis-cli -h db ping
}

survives_a_new_nat_address() {
    "$machines" site1 new-address
    recovers 'new address' writes 1 remote
    for number in 1 2; do eventually writes $number web remote; done
    healthy 1 2 3 4
}

# Either public server may be the relay, so each one dies in turn.
survives_the_death_of_the_relay() {
    for number in 1 2; do
        "$machines" cut $number
        recovers "server$number killed" writes $((3 - number)) remote
        "$machines" boot $number
        eventually writes $number web remote
        healthy 1 2 3 4
    done
}

survives_an_outage_of_the_uplink() {
    local end=$((SECONDS + ${OUTAGE:-300}))
    eventually writes 3 web
    "$machines" site1 cut
    refused curl: request 1 https://web.example.com
    # No request within the site may fail.
    while writes 3 web || return 1; [ $SECONDS -lt $end ]; do sleep 2; done
    "$machines" site1 restore
    recovers 'uplink restored' writes 1 remote
    for number in 1 2; do eventually writes $number web remote; done
    healthy 1 2 3 4
}

reboots_without_the_uplink() {
    "$machines" site1 cut
    "$machines" boot 3
    recovers 'reboot, within the site' writes 3 web
    "$machines" site1 restore
    recovers 'uplink restored' writes 1 remote
    healthy 1 2 3 4
}

# The forwarded SSH ports are closed, so the upgrade has to use the tunnels.
upgrades_while_a_site_is_offline() {
    set_loss "${BULK_LOSS:-0}"
    "$machines" site2 cut
    eventually alive 1 2 3
    has server4 sctl cluster upgrade --binary "$work/other"
    runs "$work/other" 1 2 3
    runs "$bin/stellar" 4
    eventually writes 1 web
}

finishes_the_upgrade_later() {
    "$machines" site2 restore
    eventually alive 1 2 3 4
    sctl cluster upgrade --binary "$work/other"
    runs "$work/other" 1 2 3 4
    for number in 1 2; do eventually writes $number web remote; done
    healthy 1 2 3 4
}

hidden() {
    steps adds_hidden_servers serves_a_hidden_app_over_https deploys_over_lossy_uplinks survives_a_new_nat_address \
        survives_the_death_of_the_relay survives_an_outage_of_the_uplink reboots_without_the_uplink \
        upgrades_while_a_site_is_offline finishes_the_upgrade_later never_crashed
}

# Replacing the only public server

serves_a_site_through_one_server() {
    # A shell that sets the terminal's title prints text without a newline.
    on 1 'sed -i "1i printf title" /root/.bashrc'
    sctl cluster init root@server1
    has 'cannot open a tunnel to server3, so it joins as a hidden node' sctl node add root@server3
    { database 'x-stellar: {node: server3}'; web_service web 1 'x-stellar: {node: server3}'; } > compose.yaml
    sctl deploy
    serves_version 1 1 web
    refused 'last node that can relay' sctl node remove server1
}

replaces_it_while_the_site_is_offline() {
    # After a revocation, the site trusts only the nodes that it knows.
    sctl access grant eve --role view > /dev/null
    sctl access revoke eve
    sctl deploy
    "$machines" site1 cut
    eventually alive 1
    sctl node add root@server2
    "$machines" dns web.example.com 2
    refused 'offline (server3)' sctl node remove server1
    sctl node remove server1 --uninstall --force
}

reconnects_the_site() {
    "$machines" site1 restore
    has 'connected to the cluster again' sctl node add root@server3
    serves_version 1 2 web
    healthy 2 3
}

replaces_it_after_its_death() {
    "$machines" cut 2
    eventually has 'No public node is up' sctl node remove --gone server2
    has 'through SSH' sctl node add root@server1 --name server4
    "$machines" dns web.example.com 1
    serves_version 1 1 web
    healthy 3 4
}

asks_before_a_site_rejoins_after_a_rotation() {
    "$machines" site1 cut
    eventually alive 4
    sctl cluster rotate --force
    on 3 'sctl access grant mallory --role admin'
    "$machines" site1 restore
    refused 'granted access to mallory' sctl node add root@server3
    alive 4
    has 'connected to the cluster again' sctl node add --yes root@server3
    serves_version 1 1 web
    healthy 3 4
}

relay() {
    steps serves_a_site_through_one_server replaces_it_while_the_site_is_offline reconnects_the_site replaces_it_after_its_death \
        asks_before_a_site_rejoins_after_a_rotation
    logged_servers='1 3' steps never_crashed
}

# One project at five sites

# release NAME: the version `bad` fails everywhere, and any other fails at a site whose file has BREAKS=NAME.
release() { echo "$1" > "$work/till/version"; }

# deploys STATUS OUTCOME...: checks the exit code, and the outcome at each site.
deploys() {
    local status=0 start=$SECONDS
    (cd "$work/till" && sctl deploy --sites --output json) > "$work/result" || status=$?
    echo "      exit $status after $((SECONDS - start)) s" >&3
    diff <(echo "$*") <(echo "$status $(jq -r '[.sites[].outcome] | join(" ")' "$work/result")") || { cat "$work/result"; return 1; }
}

# orders N VERSION: places an order on the LAN of site N. The site must list all of its own orders, and no others.
orders() {
    local name=site$1-$EPOCHREALTIME page
    page=$("$machines" "site$1" run curl -fsS -m 15 -d "name=$name" "http://192.168.0.$((7 + $1)):8000")
    echo "$name" >> "$work/orders$1"
    diff <(echo "$2"; cat "$work/orders$1") <(echo "$page")
}
# all_order VERSION...
all_order() { for number in 1 2 3 4 5; do orders "$number" "${!number}"; done; }
runs_version() { has "$2" "$machines" "site$1" run curl -fsS -m 5 "http://192.168.0.$((7 + $1)):8000"; }

write_till() {
    mkdir -p "$work/till/sites"
    cd "$work/till"
    # With --preload, a broken version never opens its port. Its site is then never live, so the next wave cannot begin.
    printf 'FROM debian:12-slim\nWORKDIR /app\nCOPY . .\nCMD ["gunicorn", "--preload", "--bind", "0.0.0.0:8000", "app:app"]\n' > Dockerfile
    cat > app.py << 'END'
import os, psycopg2
from contextlib import closing
from flask import Flask, request

version = open("version").read().strip()
app = Flask(__name__)

def query(*statements):
    with closing(psycopg2.connect(os.environ["DATABASE_URL"])) as db, db, db.cursor() as sql:
        for statement in statements:
            sql.execute(*statement)
        return sql.description and [name for (name,) in sql]

if __name__ == "__main__":
    query(["CREATE TABLE IF NOT EXISTS orders (id serial, name text)"])
else:
    assert version not in ("bad", os.environ["BREAKS"])

@app.route("/", methods=["GET", "POST"])
def orders():
    added = [["INSERT INTO orders (name) VALUES (%s)", [name]] for name in request.form.getlist("name")]
    return "\n".join([version] + query(*added, ["SELECT name FROM orders ORDER BY id"]))
END
    cat > compose.yaml << 'END'
services:
  web:
    build: .
    environment: {DATABASE_URL: "postgres://postgres:secret://password@db/postgres", BREAKS: "${BREAKS:-}"}
    pre_start: [{command: [python3, app.py]}]
    depends_on: {db: {condition: service_healthy}}
    ports: ["8000:8000"]
  db:
    image: postgres:17
    environment: {POSTGRES_PASSWORD: "secret://password"}
    volumes: ["data:/var/lib/postgresql/data"]
    healthcheck: {test: pg_isready -h 127.0.0.1 -U postgres, interval: 2s}
volumes: {data: {}}
secrets: {password: {x-generate: true}}
END
}

# The links are fast until the sites have the large images.
opens_five_sites() {
    push debian:12-slim postgres:17
    write_till
    sctl cluster init root@server1
    for number in 1 2 3 4 5; do
        sctl node add "root@server$((number + 1))"
        sctl node label "server$((number + 1))" "site=site$number"
        touch "sites/site$number.env"
    done
    echo BREAKS=v3 > sites/site3.env
    release v1
    deploys 0 succeeded succeeded succeeded succeeded succeeded
    all_order v1 v1 v1 v1 v1
    for number in 1 2 3 4 5; do "$machines" "site$number" quality 200 "${LOSS:-2}" 2; done
    "$machines" site5 cut
    eventually alive 1 2 3 4 5
}

deploys_a_good_release() {
    release v2
    deploys 10 succeeded succeeded succeeded succeeded waiting_for_node
    all_order v2 v2 v2 v2 v1
}

stops_a_release_that_fails_everywhere() {
    release bad
    deploys 9 rolled_back skipped skipped skipped skipped
    all_order v2 v2 v2 v2 v1
}

stops_a_release_that_fails_at_one_site() {
    release v3
    deploys 9 succeeded succeeded rolled_back skipped skipped
    all_order v3 v3 v2 v2 v1
    sctl rollback --sites -p till --yes "$(jq -r .deploy "$work/result")"
    all_order v2 v2 v2 v2 v1
}

site3_megabytes() { "$machines" site3 run awk '$1 == "uplink:" {print int($2 / 1e6)}' /proc/net/dev; }
site3_has_received() { (($(site3_megabytes) >= $1)); }

# site3 goes first, because it failed last. Its link breaks after it has received most of 6 MB.
resumes_after_a_cut_and_a_closed_laptop() {
    local before
    release v4
    head -c 6000000 /dev/urandom > "$work/till/catalog"
    before=$(site3_megabytes)
    (cd "$work/till" && laptop sh -c 'sctl deploy --sites & echo $! > ../sctl.pid; wait') &
    eventually site3_has_received $((before + 5))
    "$machines" site3 cut
    laptop sh -c "kill -9 \$(cat $work/sctl.pid)"
    wait
    eventually alive 1 2 3 5
    sleep 40
    orders 3 v2
    for site in site3 site5; do "$machines" $site restore; done
    recovers 'site3 has the new version' runs_version 3 v4
    echo "      site3 received $(($(site3_megabytes) - before)) MB" >&3
    (($(site3_megabytes) - before < 11))
    eventually runs_version 5 v2
    deploys 0 succeeded succeeded unchanged succeeded succeeded
    all_order v4 v4 v4 v4 v4
    # The repeated command is the same deploy.
    sctl ls --output json | jq -e '[.items[].site.deploy] | unique | length == 1'
}

sites() {
    steps opens_five_sites deploys_a_good_release stops_a_release_that_fails_everywhere stops_a_release_that_fails_at_one_site \
        resumes_after_a_cut_and_a_closed_laptop never_crashed
}

start_lab "${places[@]}"
[ -d "$work/shop" ] || write_project
install_sctl buildah
write_other_binary
cd "$work/shop"
run_journey "$journey"
