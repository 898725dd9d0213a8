#!/usr/bin/env bash
# commands.sh [SIZE [PATTERN]]: times the commands of sctl and the routes of the HTTP API in commands.txt, and the main calls of
# StellarClient on an open connection. PATTERN is a regular expression that selects some of them.
#
# Each runs near the cluster, and far from it, behind a round trip of 50 ms. The difference is the number of round trips.
# Each also runs on a small state, and on one that is SIZE (100) times larger:
#
#   shop    a running app, which is the same in both states
#   wide    an app with 1 or SIZE stopped services, jobs, secrets and volumes
#   app-N   1 or SIZE apps, each with one of those
#
# In the large state, a command runs from afar only if its own input has grown. The report starts with the longest wait.
# It leaves out:
#
#   - a drain in the large state, which would move half of all jobs
#   - the work that other benchmarks time: a real deploy, restart, images push and pull, volumes copy, backups run and restore
#   - commands that need servers with SSH: cluster init, upgrade and encrypt, node add and remove, context add
#   - commands that need another service: alerts add, test and remove, images login and logout, dashboard --publish and --link
#   - commands that need a lost or a new node: volumes promote and reset, cluster admit and quarantine, POST /v1/admission
#   - commands that would end the benchmark's login or remove its image: cluster rotate, context remove, images delete,
#     DELETE /v1/session
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
size=${1:-100} pattern=${2:-}
[[ $size =~ ^[1-9][0-9]{0,2}$ ]] || fail "give a size of 1 to 999"

write_shop() {
    cat > "$work/shop.yaml" << 'END'
name: shop
services:
  web:
    image: busybox
    command: [sh, -c, "echo $VERSION; exec httpd -f"]
    environment: {TOKEN: "secret://token"}
    stop_grace_period: 0s
    ports: ["8080:80"]
    x-stellar: {update: {min_healthy_time: 0s}}
  db:
    image: busybox
    command: [httpd, -f]
    volumes: ["data:/data"]
    stop_grace_period: 0s
    x-ports: ["shop.test:80/http"]
    x-stellar: {update: {min_healthy_time: 0s}}
x-jobs:
  report: {image: busybox, command: [sh, -c, "echo done"], triggers: {schedule: "0 0 1 1 *"}}
volumes: {data: {}}
secrets: {token: {x-generate: true}}
END
}

# write_idle_app APP COUNT: writes an app with COUNT stopped services, and as many jobs, secrets and volumes.
write_idle_app() {
    jq -n --arg name "$1" --argjson count "$2" '
        def each(entry): [range(1; $count + 1) | entry] | add;
        {
            $name,
            services: each({"service-\(.)": {
                image: "busybox", scale: 0, environment: {TOKEN: "secret://token-\(.)"}, volumes: ["data-\(.):/data"]
            }}),
            "x-jobs": each({"job-\(.)": {image: "busybox", command: ["true"], triggers: {schedule: "0 0 1 1 *"}}}),
            secrets: each({"token-\(.)": {"x-generate": true}}),
            volumes: each({"data-\(.)": {}})
        }' > "$work/$1.yaml"
}

# grow FIRST LAST: adds the apps with these numbers, and gives `wide` LAST parts of each kind.
grow() {
    local number sctl=("$bin/sctl" --addr "unix://$work/lab/0/state/stellar.sock")
    for number in $(seq "$1" "$2"); do write_idle_app "app-$number" 1; done
    seq "$1" "$2" | quietly xargs -P 4 -I NUMBER "${sctl[@]}" deploy -f "$work/app-NUMBER.yaml"
    seq "$1" "$2" | quietly xargs -P 4 -I NUMBER "${sctl[@]}" volumes create app-NUMBER.data-1
    write_idle_app wide "$2"
}

# time_state STATE COUNT: appends the near and far times to $work/times.
time_state() {
    local place namespace
    for place in near far; do
        progress "timing the $1 state from $place"
        [ $place = near ] && namespace=${prefix}hub || namespace=$netns
        nsenter --net="/run/netns/$namespace" --wd="$work" env -i HOME="$work/home" PATH="$bin:$PATH" VERSION=2 \
            LOCAL="unix://$work/lab/0/state/stellar.sock" APPS="$(seq -f app-%g "$2")" \
            VOLUMES="$(seq -f wide.data-%g "$2")" \
            /usr/bin/python3 "$root/Benchmarks/commands_bench.py" time "$1" $place "$pattern" >> "$work/times"
    done
}

[ -n "${STELLAR_BIN:-}" ] || quietly "$root/scripts/build/release.sh" time-client || fail "cannot build time-client"
lab_setup 2
connect_laptop
set_up_backups
on 0 access grant script --role admin --token > "$work/token" 2> /dev/null
on 0 access list --ca > "$work/ca.pem"
quietly openssl req -x509 -newkey ed25519 -nodes -subj /CN=own.test -addext subjectAltName=DNS:own.test \
    -keyout "$work/own.key" -out "$work/own.pem"
write_shop
quietly on 0 volumes create shop.data --node node-0
for version in 1 2; do VERSION=$version quietly on 0 deploy -f "$work/shop.yaml"; done
quietly on 0 jobs run shop.report
quietly on 0 backups run shop

grow 1 1
time_state small 1
grow 2 "$size"
time_state large "$size"
/usr/bin/python3 "$root/Benchmarks/commands_bench.py" report "$round_trip_ms" < "$work/times"
