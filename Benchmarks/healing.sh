#!/usr/bin/env bash
# healing.sh: measures, on three nodes, a rolling update of nine replicas against three creates of three, the CPU cost
# of 100 health checks per second, and the time to reschedule the replicas of a failed node.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
lab_setup 3
# gate_ms is the services' min_healthy_time (the default value), and lost_ms is their lost_after.
gate_ms=5000 lost_ms=10000

# deploy APP REPLICAS VERSION [FIELDS]: deploys the app, and prints the elapsed time in milliseconds.
deploy() {
    cat > "$work/app.json" <<END
{"name": "$1", "services": [{"name": "main", "image": "busybox", "replicas": $2, ${4-} "stop_grace_period": "1ms",
    "lost_after": "${lost_ms}ms", "update": {"max_parallel": 3, "min_healthy_time": "${gate_ms}ms"},
    "process": {"args": ["httpd", "-f", "-p", "8080", "-h", "/etc"], "env": ["VERSION=$3"]}}]}
END
    local start
    start=$(now_ms)
    quietly on 0 apps create -f "$work/app.json" || fail "cannot create $1"
    echo $(($(now_ms) - start))
}
deploy web 9 0 > /dev/null
ours=() floor=()
for round in 1 2 3; do
    ours+=("$(deploy web 9 $round)")
    floor+=($(($(deploy a 3 0) + $(deploy b 3 0) + $(deploy c 3 0) + 3 * gate_ms)))
    for app in a b c; do quietly on 0 apps delete $app; done
done
report "a rollout of 9, three at a time" "$(median "${ours[@]}")" "$(median "${floor[@]}")"

ticks() { awk '{print $14 + $15}' "/proc/$(cat "$work/lab/0/pid")/stat"; }
sleep 2
before=$(ticks)
sleep 20
idle=$(($(ticks) - before))
deploy checked 10 0 '"node": "node-0", "health_check": {"type": "http", "port": 8080, "path": "/passwd", "interval": "100ms"},' > /dev/null
connections() { awk '/^Tcp: [0-9]/ {print $6}' "/proc/$(cat "$work/lab/0/pid")/net/snmp"; }
sleep 2
before=$(ticks) opened=$(connections)
sleep 20
printf '%-44s %6s %% of a core more than without\n' "$((($(connections) - opened) / 20)) checks a second" "$(ratio $((($(ticks) - before - idle) * 5)) "$(getconf CLK_TCK)")"
quietly on 0 apps delete checked

running() { ctr -a "$work/lab/$1/containerd/containerd.sock" -n "$prefix-$1" tasks ls | grep -c RUNNING; }
is_dead() { on 0 cluster nodes | grep -q '^node-2 .* dead'; }
is_healed() { [ $(($(running 0) + $(running 1))) = 9 ]; }
start=$(now_ms)
ip -n "${prefix}hub" link set port2 nomaster down
kill -9 "$(cat "$work/lab/2/pid")"
wait_for 60 lab is_dead
detection=$(($(now_ms) - start))
wait_for 60 lab is_healed
report "a lost node, beside detection and lost_after" $(($(now_ms) - start)) $((detection + lost_ms))
