#!/usr/bin/env bash
# test-growth.sh JOURNEY [BINARIES]: checks that adding nodes makes no app worse, on the machines of servers.sh (`make soak`).
# It runs five projects on one server, adds a public and a hidden server, deploys the projects again under new names, scans the
# public servers' TCP ports, and cuts servers off. The journeys are:
#
#   cloud   the first server is public
#   home    the first server is behind NAT
#
# BINARIES (default: bin) has release builds of stellar and sctl. KEEP=1 leaves the machines running, and prints their SERVERS_DIR.
# To run some functions of this script on them, set SERVERS_DIR and STEPS='A B'.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/../.."
journey=${1:-}
# DNS points to server1, which is public in both journeys.
case $journey in
    cloud) places=(public public site2) first=1 ;;
    home) places=(public site1 site2) first=2 ;;
    *) echo "test-growth: name a journey: cloud or home" >&2; exit 2 ;;
esac
logged_servers='1 2 3'
source scripts/test/journey-lib.sh
use_lab growth "${2:-bin}"

projects=(sensors notes votes documents guestbook)
old_apps=("${projects[@]/%/1}")
apps=("${old_apps[@]}" "${projects[@]/%/2}")
# sshd, the proxy, the API and the HTTP API.
own_ports=(22 80 443 9000)
# The laptop's address on the internet.
visitor=203.0.113.1

# Keeps everything that the user was told.
sctl() { laptop sctl "$@" 2>&1 | tee -a "$work/told"; }
on() { "$machines" console "$1" sh -c "$2" < /dev/null; }

# processes N: lists the running replicas of server N, with their process IDs.
processes() { on "$1" 'ctr tasks list' | awk '$3 == "RUNNING" {print $1, $2}' | sort; }
has_nothing() { ! on "$1" 'ctr containers list -q' | grep .; }

# request N CURL_ARGUMENT...: sends a request to server N. A hidden server is called from its LAN.
request() {
    local place=${places[$1 - 1]} curl=(curl -fsS -m 30 "${@:2}")
    case $place in
        site*) "$machines" "$place" run "${curl[@]}" --connect-to "::192.168.0.$((6 + $1)):" ;;
        *) laptop "${curl[@]}" --connect-to "::server$1:" ;;
    esac
}

# has_data N APP: the app must list every value that it has acknowledged.
has_data() { request "$1" "http://$2.example.com" | grep -oE 'value-[0-9]+' | sort | diff "$work/$2.written" -; }

# works N APP...: posts a new value to each app through server N, which must succeed at once. A worker may list it later.
works() {
    local app value
    for app in "${@:2}"; do
        value=value-${EPOCHREALTIME//[.,]/}
        request "$1" -d "name=$value" "http://$app.example.com" > /dev/null || { echo "$app fails through server$1"; return 1; }
        echo "$value" >> "$work/$app.written"
    done
    for app in "${@:2}"; do eventually has_data "$1" "$app"; done
}

comes_up() {
    local app
    for app in "${@:2}"; do eventually request "$1" "http://$app.example.com"; done
    works "$@"
}

# The tutorial's app, with its code mounted so that nothing has to be built.
write_guestbook() {
    work=$PWD write_tutorial
    sed -i -e '/^name:/d; s|guestbook.example.com:8000/https|${SITE}:8000/http|' \
        -e 's|build: \.|image: debian:12-slim\n    command: gunicorn -b 0.0.0.0:8000 app:app\n    volumes: ["./app.py:/app.py:ro"]|' compose.yaml
}

# deploy_projects ROUND: deploys each project as PROJECT1 with a port from 8100, or as PROJECT2 with a port from 8200.
deploy_projects() {
    local project port=8${1}00 files=$checkout/Tests/Applications/growth
    for project in "${projects[@]}"; do
        mkdir -p "$work/$project$1"
        cd "$work/$project$1"
        if [ "$project" = guestbook ]; then write_guestbook; else cp "$files/$project"/* "$files/index.cgi" .; fi
        printf 'SITE=%s.example.com\nPORT=%s\n' "$project$1" $((port++)) > .env
        sctl deploy --allow public-database
        works $first "$project$1"
    done
}

runs_five_projects_on_one_server() {
    push debian:12-slim postgres:17
    install_sctl
    sctl cluster init root@server$first
    deploy_projects 1
    processes $first > "$work/before"
}

# The later steps show that the refused server can still join, and that the port stays closed.
asks_before_a_private_port_becomes_public() {
    mkdir -p "$work/open"
    cd "$work/open"
    cp ../sensors1/* .
    printf 'SITE=open.example.com\nPORT=8300\n' > .env
    sed -i 's/^    ports: .*/    ports: [{published: 8300, target: 80, mode: ingress}]/' compose.yaml
    laptop sctl deploy
    refused 'server1 would make private ports of open' laptop sctl node add root@server1
    laptop sctl cluster nodes -o name | diff <(echo server2) -
    laptop sctl rm open
}

adds_a_public_and_a_hidden_server() {
    sctl node add root@server$((3 - first))
    has 'only services that ask for it' sctl node add root@server3
    for number in 1 2; do comes_up $number "${old_apps[@]}"; done
    has_nothing $((3 - first))
}

deploys_five_more() { deploy_projects 2; }

has_moved_nothing() { processes $first | grep -E '^[a-z]+1\.' | diff "$work/before" -; }

# Only the guestbook's web service has two replicas.
keeps_each_app_on_one_server() {
    for number in 1 2 3; do processes $number | sed '/^guestbook.\.web/d; s/\..*//' | uniq; done | sort |
        diff <(printf '%s\n' "${apps[@]}" | sort) -
}

leaves_the_new_hidden_server_empty() { has_nothing 3; }
leaves_the_public_server_empty() { has_nothing 1; }
spreads_replicas() { for number in 1 2; do has guestbook2.web processes $number; done; }

# scan N PORT...: exactly these ports of apps must be open on server N, and a command must have announced each one.
scan() {
    local port
    "$machines" router "$checkout/scripts/lab/scan.py" "203.0.113.$((6 + $1))" | diff <(printf '%s\n' "${own_ports[@]}" "${@:2}" | sort -n) -
    grep -F "own ports on server$1: 9000/tcp (API), and" "$work/told"
    grep -E "becomes public on .*server$1.*through the proxy" "$work/told"
    sed -nE "s/.*Port ([0-9]+) of .* becomes public on .*server$1.*/\1/p" "$work/told" | sort -u |
        diff <(for port in "${@:2}"; do echo "$port"; done) -
}

# The notes publish their port only on 127.0.0.1.
has_announced_every_public_port() { for number in 1 2; do scan $number 8{1,2}0{0,2,3}; done; }

keeps_the_ports_at_home() {
    scan 1
    has peer=192.168.0.1 request 2 http://sensors1.example.com:8100
}

opens_a_port_when_the_file_asks() {
    cd "$work/sensors1"
    sed -i 's/^    ports: .*/    ports: [{published: 8100, target: 80, mode: ingress}]/' compose.yaml
    sctl deploy
    scan 1 8100
}

# The app is on the first server, so these requests are forwarded between nodes.
shows_the_app_the_visitors_address() {
    has peer=$visitor request $((3 - first)) http://sensors1.example.com:8100
    has forwarded=$visitor request $((3 - first)) -H 'X-Forwarded-For: 192.168.0.5' http://sensors1.example.com
}

# survives_without N ENTRY: cuts the power of server N. The apps that have nothing on it must answer every request through server
# ENTRY and keep their processes, until after replicas have been rescheduled.
survives_without() {
    local unharmed end=$((SECONDS + 60))
    mapfile -t unharmed < <(printf '%s\n' "${apps[@]}" | grep -vxFf <(processes "$1" | cut -d. -f1))
    [ ${#unharmed[@]} -gt 0 ] || { echo "every app depends on server$1"; return 1; }
    processes "$2" | grep -Ff <(printf '%s.\n' "${unharmed[@]}") > "$work/unharmed"
    "$machines" cut "$1"
    while [ $SECONDS -lt $end ]; do
        works "$2" "${unharmed[@]}"
        sleep 5
    done
    [ "$1" = 3 ] || has_nothing 3
    "$machines" boot "$1"
    comes_up "$1" "${apps[@]}"
    processes "$2" | grep -Ff <(printf '%s.\n' "${unharmed[@]}") | diff "$work/unharmed" -
}

survives_without_the_new_hidden_server() { survives_without 3 $first; }
survives_without_the_new_public_server() { survives_without $((3 - first)) $first; }
survives_without_the_first_server() { survives_without 1 2; }

# No other server may take over, because the apps' ports would open there.
waits_for_the_home_server() {
    "$machines" site1 cut
    sleep 60
    works 2 "${apps[@]}"
    for number in 1 3; do has_nothing $number; done
    "$machines" site1 restore
    comes_up 1 "${apps[@]}"
    scan 1 8100
}

grow() {
    steps runs_five_projects_on_one_server
    if [ "$journey" = home ]; then steps asks_before_a_private_port_becomes_public; fi
    steps adds_a_public_and_a_hidden_server deploys_five_more has_moved_nothing \
        keeps_each_app_on_one_server leaves_the_new_hidden_server_empty
}

cloud() {
    grow
    steps spreads_replicas has_announced_every_public_port shows_the_app_the_visitors_address \
        survives_without_the_new_hidden_server survives_without_the_new_public_server survives_without_the_first_server
}

home() {
    grow
    steps leaves_the_public_server_empty keeps_the_ports_at_home opens_a_port_when_the_file_asks \
        shows_the_app_the_visitors_address survives_without_the_new_public_server waits_for_the_home_server
}

start_lab "${places[@]}"
run_journey "$journey"
