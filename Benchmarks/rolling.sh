#!/usr/bin/env bash
# rolling.sh [REPLICAS [ROUNDS]]: compares a rolling update of REPLICAS replicas with that of one (8, in 3 rounds).
#
# The service is a web server behind the proxy, with the default update policy. Each time lasts until `sctl deploy` exits, and so
# includes the watch. A client requests the page throughout, and no request may fail.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
replicas=${1:-8} rounds=${2:-3}
[[ "$replicas $rounds" =~ ^[1-9][0-9]*\ [1-9][0-9]*$ ]] || fail "unknown argument; see --help"

# deploy APP REPLICAS VERSION
deploy() {
    cat > "$work/compose.yaml" << END
name: $1
services:
  web:
    image: busybox
    command: [sh, -c, 'echo $3 > /tmp/index.html; exec httpd -f -h /tmp']
    stop_grace_period: 0s
    x-ports: ["$1.test:80/http"]
    deploy: {replicas: $2}
END
    quietly within 120 "$bin/sctl" --addr "unix://$work/lab/0/state/stellar.sock" deploy -f "$work/compose.yaml"
}

page() { in_host 0 curl -sSf --max-time 10 -H "Host: $1.test" http://127.0.0.1/; }

# update APP REPLICAS VERSION: sets $elapsed to the milliseconds that the deploy takes.
update() {
    local start client request
    touch "$work/updating"
    while [ -e "$work/updating" ]; do
        page "$1" > /dev/null || echo "a request failed" >&2
        sleep 0.05
    done 2> "$work/errors" &
    client=$!
    start=$(now_ms)
    deploy "$@"
    elapsed=$(($(now_ms) - start))
    rm "$work/updating"
    wait "$client"
    [ ! -s "$work/errors" ] || fail "requests to $1 failed: $(head -n 1 "$work/errors")"
    for ((request = 0; request < 4 * $2; request++)); do
        [ "$(page "$1")" = "$3" ] || fail "$1 still serves an old version"
    done
}

lab_setup 1
deploy one 1 0
deploy many "$replicas" 0
ones=() manys=()
for ((version = 1; version <= rounds; version++)); do
    update one 1 $version
    ones+=("$elapsed")
    update many "$replicas" $version
    manys+=("$elapsed")
done
printf 'update %s replicas %6s ms   one replica %6s ms   ratio %s\n' "$replicas" "$(median "${manys[@]}")" \
    "$(median "${ones[@]}")" "$(paired "${manys[*]}" "${ones[*]}")"
