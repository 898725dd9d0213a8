#!/usr/bin/env bash
# test-upgrade.sh [BINARIES [JOURNEY]]: upgrades servers of servers.sh from the previous release, and downgrades them again
# (`make soak`). Without JOURNEY, it runs both:
#
#   shop    three servers under write traffic. It then restores the old release's backup, in place and on a fourth server.
#   sites   one of two sites is offline during the upgrade, and returns with the old release
#
# BINARIES (default: bin) has the new stellar and sctl. previous-release.sh provides the old ones.
#
# Environment:
#   KEEP=1        leaves the machines running for scripts/lab/servers.sh, and prints their SERVERS_DIR
#   STEPS='A B'   runs only these functions of this script. Set SERVERS_DIR to run them on machines that were kept.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/../.."
case ${2:-} in
    shop) places=(public public site1 public) ;;
    sites) places=(public site1 site2 public) ;;
    '')
        for journey in shop sites; do scripts/test/test-upgrade.sh "${1:-bin}" $journey; done
        exit
        ;;
    *) echo "test-upgrade: name a journey: shop or sites" >&2; exit 2 ;;
esac
previous=$(scripts/test/previous-release.sh)
logged_servers='1 2 3'
source scripts/test/journey-lib.sh
use_lab upgrade "${1:-bin}"

storage=sftp:root@server4
storage_key=(--sftp-key /root/.ssh/id_ed25519)
# The seconds for which a proxy may refuse connections while it changes to another Caddy.
longest_restart=10

old_sctl() { laptop "$work/old/sctl" "$@"; }
# ci PROGRAM ARGUMENT...: runs an sctl with a login that the old version issued.
ci() { laptop env HOME="$work/ci" "$@"; }
# The hidden server is not always reachable over SSH.
on() { "$machines" console "$1" sh -c "$2" < /dev/null; }

# request N CURL_ARGUMENT...: sends a request to server N, and verifies its certificate.
request() {
    "$machines" router curl -fsS -m 30 --cacert "$SERVERS_DIR/router/pebble.crt" --connect-to "::203.0.113.$((6 + $1)):" "${@:2}"
}

# write N KIND: stores a new value in `orders` or `uploads` through server N. If that is acknowledged, adds it to $work/KIND.
write() {
    local id=$1-$EPOCHREALTIME
    request "$1" -d "id=$id" "https://$2.example.com/$2" && echo "$id" >> "$work/$2"
}

# holds N KIND FILE: the app must return exactly the values in FILE. It lists an order once the worker has seen it.
holds() { request "$1" "https://$2.example.com/$2" | sort | diff <(sort "$3") -; }

# has_data N [SUFFIX]: compares the app's data with $work/orders and $work/uploads, or with the copies that have this suffix.
has_data() { for kind in orders uploads; do eventually holds "$1" $kind "$work/$kind${2:-}"; done; }

# Lists the containers of each server with their process IDs, which change if a replica restarts or moves.
processes() { for number in 1 2 3; do on $number 'ctr tasks list' | awk -v n=$number 'NR > 1 {print n, $1, $2}' | sort; done; }

is_undisturbed() {
    eventually sctl cluster health
    processes | diff "$work/processes" -
    for number in 1 2; do
        has_data $number
        has "$(tail -n 1 "$work/uploads")" request $number http://uploads.example.com:8080/uploads
    done
}

# traffic N: writes through server N until it is told to stop. Prints the time and curl's exit status for each request.
traffic() {
    while [ -e "$work/loading" ]; do
        for kind in orders uploads; do
            if write "$1" $kind; then echo "$EPOCHSECONDS 0"; else echo "$EPOCHSECONDS $?"; fi
            sleep 0.3
        done
    done
}

# under_traffic RESTARTED COMMAND...: no write may fail while the command runs. Only the servers whose numbers are in RESTARTED
# may refuse or drop connections (curl's statuses 7, 16, 35, 52, 55 and 56), during one restart of their proxies.
under_traffic() {
    local number limit status=0
    touch "$work/loading"
    for number in 1 2; do traffic $number > "$work/traffic$number" & done
    "${@:2}" || status=1
    rm "$work/loading"
    wait
    for number in 1 2; do
        if [[ $1 == *$number* ]]; then limit=$longest_restart; else limit=0; fi
        awk -v n=$number -v limit=$limit '
            $2 { if (!failed++) first = $1; span = $1 - first + 1; if ($2 !~ /^(7|16|35|52|55|56)$/) wrong = 1 }
            END {
                printf "      server%d: %d of %d writes failed, within %d s\n", n, failed, NR, span
                exit wrong || span > limit || failed == NR
            }' "$work/traffic$number" >&3 || status=1
    done
    return $status
}

# deploy_from_ci PROGRAM VERSION: changes `web`, which must leave the other services running.
deploy_from_ci() {
    sed -i "s/VERSION: [a-z]*/VERSION: $2/" compose.yaml
    under_traffic none ci "$1" deploy
    for number in 1 2; do has "$2" request $number https://orders.example.com/version; done
    processes | grep -v web | diff <(grep -v web "$work/processes") -
    processes > "$work/processes"
}

prepares_the_machines() {
    push debian:12-slim postgres:17
    enable_ufw 2
    installs_both_clients
}

installs_both_clients() {
    install_sctl buildah
    install -D -t "$work/old" "$previous"/{stellar,sctl}
    # sctl installs the Caddy that is next to the daemon, as in a release.
    "$checkout/scripts/test/pin-caddy.sh" "$work/caddy"
    "$checkout/scripts/build/fetch-caddy.sh" "$work/caddy/caddy.pins" "$(dpkg --print-architecture)" "$work/caddy"
    install "$work/caddy/caddy" "$SERVERS_DIR/laptop/root/usr/bin/stellar-caddy"
}

installs_the_old_version() {
    old_sctl cluster init root@server1
    old_sctl node add root@server2
    has hidden old_sctl node add root@server3
    "$machines" site1 close-ssh
    old_sctl access grant ci --role deploy --apps shop > "$work/ci.login"
    mkdir "$work/ci"
    ci "$work/old/sctl" login "$work/ci.login"
}

runs_the_shop() {
    old_sctl volumes create shop.data --node server2
    old_sctl volumes create shop.uploads --node server3
    # Only an admin can publish the app's port.
    old_sctl deploy
    for number in 1 2; do for kind in orders uploads; do eventually write $number $kind; done; done
    under_traffic none sleep 5
    has_data 1
    processes > "$work/processes"
    [ "$(wc -l < "$work/processes")" = 6 ]
}

backs_up_with_the_old_version() {
    with_credentials "$work/old/sctl" backups setup $storage:backups "${storage_key[@]}"
    old_sctl backups run
    date -u +%FT%TZ > "$work/backup-time"
    for kind in orders uploads; do cp "$work/$kind" "$work/$kind.saved"; done
    # The new version never writes to this copy before it restores the cluster from it.
    on 4 'cp -a /root/backups /root/old-backups'
}

upgrades_one_node() {
    under_traffic 2 sctl cluster upgrade server2
    runs "$bin/stellar" 2
    runs "$previous/stellar" 1 3
    is_undisturbed
}

deploys_while_versions_are_mixed() { deploy_from_ci "$work/old/sctl" two; }

takes_that_node_back() {
    under_traffic 2 old_sctl cluster upgrade server2
    runs "$previous/stellar" 2
    is_undisturbed
}

upgrades_every_node() {
    under_traffic '1 2' sctl cluster upgrade
    runs "$bin/stellar" 1 2 3
    for number in 1 2; do on $number 'pgrep -x stellar-caddy && ! pgrep -x caddy'; done
    has 'Nothing to upgrade' sctl cluster upgrade
    is_undisturbed
}

backs_up_with_the_new_version() {
    sctl backups run
    sctl backups verify
    is_undisturbed
}

deploys_with_the_new_sctl() {
    deploy_from_ci sctl three
    has_data 1
}

downgrades_every_node() {
    under_traffic '1 2' old_sctl cluster upgrade
    runs "$previous/stellar" 1 2 3
    is_undisturbed
}

works_after_the_downgrade() {
    deploy_from_ci "$work/old/sctl" four
    under_traffic none old_sctl rollback shop --yes
    has three request 1 https://orders.example.com/version
    old_sctl backups run
    processes > "$work/processes"
    is_undisturbed
}

restores_the_app_from_the_old_backup() {
    sctl backups restore shop --at "$(< "$work/backup-time")" --yes
    has_data 1 .saved
    has one request 1 https://orders.example.com/version
}

# DNS still points to server1, so server4 has to use the restored certificates.
restores_the_cluster_from_the_old_backup() {
    for number in 1 2 3; do "$machines" cut $number; done
    with_credentials sctl cluster init root@server4 --restore $storage:old-backups "${storage_key[@]}"
    has_data 4 .saved
    for kind in orders uploads; do
        cp "$work/$kind.saved" "$work/$kind"
        write 4 $kind
    done
    has_data 4
}

shop() {
    steps prepares_the_machines installs_the_old_version runs_the_shop backs_up_with_the_old_version \
        upgrades_one_node deploys_while_versions_are_mixed takes_that_node_back upgrades_every_node \
        backs_up_with_the_new_version deploys_with_the_new_sctl downgrades_every_node works_after_the_downgrade \
        upgrades_every_node restores_the_app_from_the_old_backup never_crashed
    logged_servers=4 steps restores_the_cluster_from_the_old_backup never_crashed
}

# Sites. site1 is server2, and site2 is server3. The file $work/SITE has what the site must serve: its version and its orders.

# till SITE PAGE [CURL_ARGUMENT...]: sends a request on the site's LAN.
till() { "$machines" "$1" run curl -fsS -m 15 "http://192.168.0.$((7 + ${1#site})):8080/cgi-bin/$2" "${@:3}"; }

serves_its_data() { till "$1" orders | diff "$work/$1" -; }

# Both sites must have all of their own orders and no others, and take a new one.
take_orders() {
    local site order
    for site in site1 site2; do
        eventually serves_its_data $site
        order=$site-$EPOCHREALTIME
        till $site orders -d "$order" > /dev/null
        echo "$order" >> "$work/$site"
    done
}

# expect VERSION SITE...
expect() { for site in "${@:2}"; do sed -i "1s/.*/$1/" "$work/$site"; done; }

migrations() { till site1 migrations && till site2 migrations; }

# without_migrations COMMAND...: the command must not run a migration again.
without_migrations() {
    migrations > "$work/migrations"
    "$@"
    take_orders
    migrations | diff "$work/migrations" -
}

# attempt STATUS ARGUMENT...: runs sctl, which must exit with STATUS or refuse because server3 is too old. Sets `accepted`.
attempt() {
    local status=0
    sctl "${@:2}" > "$work/attempt" 2>&1 || status=$?
    cat "$work/attempt"
    if [ $status != 0 ] && grep -q 'on server3 is too old' "$work/attempt"; then
        accepted=false
        echo "      refused: sctl ${*:2}" >&3
    else
        accepted=true
        [ $status = "$1" ]
    fi
}

is_down() { sctl cluster nodes --output json | jq -e --arg name "$1" '.[].node | select(.name == $name).status == "dead"'; }
is_settled() { sctl ls --site "$1" > "$work/list" && ! grep updating "$work/list"; }

opens_two_sites() {
    old_sctl cluster init root@server1
    cp /bin/busybox .
    for number in 1 2; do
        old_sctl node add "root@server$((number + 1))"
        old_sctl node label "server$((number + 1))" "site=site$number"
        echo v1 > "$work/site$number"
    done
    echo v1 > version
    old_sctl deploy --sites
    take_orders
    with_credentials "$work/old/sctl" backups setup $storage:backups "${storage_key[@]}"
    old_sctl backups run
}

# Both upgraded daemons start after site2 has gone, so only its records tell them its version.
upgrades_without_the_offline_site() {
    "$machines" site2 cut
    eventually is_down server3
    without_migrations has 'Skipped server3' sctl cluster upgrade
    runs "$bin/stellar" 1 2
    runs "$previous/stellar" 3
}

deploys_while_the_old_site_is_offline() {
    echo v2 > version
    # The old node has no part in this site's app.
    sctl deploy --site site1
    expect v2 site1
    attempt 10 deploy --site site2
    take_orders
    "$machines" site2 restore
    eventually sctl exec --site site2 web -- true
    if $accepted; then expect v2 site2; fi
    take_orders
    # A deploy that replaced this one before its end would have another version to roll back to.
    eventually is_settled site2
}

deploys_and_rolls_back_the_old_site() {
    local before
    before=$(head -n 1 "$work/site2")
    echo v3 > version
    attempt 0 deploy --site site2
    if $accepted; then
        expect v3 site2
        take_orders
        attempt 0 rollback till-site2 --yes
        if $accepted; then expect "$before" site2; fi
    fi
    take_orders
}

# restores_and_undoes RUN SITE: RUN is a function that runs sctl like `attempt`.
restores_and_undoes() {
    $1 0 backups run "till-$2"
    $accepted || return 0
    cp "$work/$2" "$work/saved"
    take_orders
    $1 0 backups restore "till-$2" --yes
    $accepted || return 0
    cp "$work/$2" "$work/replaced"
    cp "$work/saved" "$work/$2"
    serves_its_data "$2"
    $1 0 backups restore "till-$2" --undo --yes
    if $accepted; then cp "$work/replaced" "$work/$2"; fi
}

# insist STATUS ARGUMENT...: like `attempt`, but sctl must not refuse.
insist() {
    attempt "$@"
    $accepted
}

backs_up_and_restores_both_sites() {
    insist 0 backups run
    restores_and_undoes insist site1
    restores_and_undoes attempt site2
    take_orders
}

upgrades_the_returned_site() {
    without_migrations sctl cluster upgrade
    runs "$bin/stellar" 1 2 3
    echo v4 > version
    sctl deploy --sites
    expect v4 site1 site2
    restores_and_undoes insist site2
    take_orders
}

downgrades_both_sites() {
    without_migrations old_sctl cluster upgrade
    runs "$previous/stellar" 1 2 3
    echo v5 > version
    old_sctl deploy --sites
    expect v5 site1 site2
    take_orders
    old_sctl rollback till-site2 --yes
    expect v4 site2
    take_orders
    old_sctl backups run
}

# The old release has run migrations without telling the new one.
upgrades_both_sites_again() {
    without_migrations sctl cluster upgrade
    runs "$bin/stellar" 1 2 3
    without_migrations sctl deploy --site site1
}

sites() {
    steps installs_both_clients opens_two_sites upgrades_without_the_offline_site deploys_while_the_old_site_is_offline \
        deploys_and_rolls_back_the_old_site backs_up_and_restores_both_sites upgrades_the_returned_site \
        downgrades_both_sites upgrades_both_sites_again never_crashed
}

start_lab "${places[@]}"
[ -d "$work/$2" ] || cp -r "Tests/Applications/upgrade/$2" "$work/$2"
cd "$work/$2"
run_journey "$2"
