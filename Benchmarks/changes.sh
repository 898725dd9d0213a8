#!/usr/bin/env bash
# changes.sh [SECONDS [DEATHS]]: measures failed requests and latency through the proxy on two nodes while an app is
# continuously scaled, restarted and redeployed for SECONDS (60). Then kills a replica DEATHS (50) times, and measures
# how long DNS and the proxies still send traffic to it.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
seconds=${1:-60} deaths=${2:-50}
lab_setup 2
CGO_ENABLED=0 GO111MODULE=off GOPATH=/usr/share/gocode go build -o "$work/webapp" "$root"/Tests/IntegrationTests/webapp/*.go

# deploy APP REPLICAS VERSION [FIELDS]
deploy() {
    cat > "$work/app.json" <<END
{"name": "$1", "services": [{"name": "main", "image": "busybox", "replicas": $2, ${4-} "update": {"min_healthy_time": "1s"},
    "process": {"args": ["/webapp", "serve", "8080"], "env": ["VERSION=$3"]},
    "mounts": [{"type": "bind", "source": "$work/webapp", "destination": "/webapp", "options": ["ro"]}],
    "endpoints": [{"service": "http", "protocol": "http", "host": "$1.test", "port": 8080, "config": {"tls": true}}]}]}
END
    quietly on 0 apps create -f "$work/app.json"
    for node in 0 1; do wait_for 30 lab in_host $node curl -skf --connect-to ::127.0.0.1 "https://$1.test/"; done
}
deploy chat 1 1
deploy web 3 1

# under_load COMMAND...: sets $requests, $failed, $closed and $p99.
under_load() {
    nsenter --net="/run/netns/${prefix}n1" "$work/webapp" load web.test chat.test 0s > "$work/load" &
    local clients=$!
    "$@"
    kill "$clients" && wait "$clients"
    read -r requests failed closed p99 < <(tail -n 1 "$work/load")
}
change() {
    local end=$((SECONDS + seconds))
    while [ $SECONDS -lt $end ]; do
        quietly on 1 apps scale web 5
        quietly on 0 apps scale web 2
        quietly on 1 apps restart web
        deploy web 3 "$SECONDS"
    done
}
under_load sleep $((seconds / 4 + 1))
quiet=$p99
under_load change
printf '%-32s %s requests, %s failed, %s websockets closed; p99 %s us, quiet %s us, ratio %s\n' "continuous changes" \
    "$requests" "$failed" "$closed" "$p99" "$quiet" "$(ratio "$p99" "$quiet")"

deploy victim 2 1 '"node": "node-0", "restart": {"condition": "always", "delay": "1200ms", "max_delay": "1200ms"},'
for node in 0 1; do
    printf '%-32s ' "a death, seen on $([ $node = 0 ] && echo its || echo another) node"
    gateway=$(in_host $node ip -4 -o address show to 172.16.0.0/12 | awk '{sub("/.*", "", $4); print $4; exit}')
    in_host $node python3 "$root/Benchmarks/death_bench.py" "$deaths" "$gateway" "$work/lab/0/state/ns/victim.main.0/net" \
        ctr -a "$work/lab/0/containerd/containerd.sock" -n "$prefix-0" tasks ls
done
