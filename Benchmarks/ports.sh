#!/usr/bin/env bash
# ports.sh [ROUNDS [SECONDS]]: compares TCP throughput from another host through a published port and through a plain
# iptables rule (3 rounds of 5 seconds). Also measures how soon the port works again after a firewall flush.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
rounds=${1:-3} seconds=${2:-5}
command -v iperf3 > /dev/null || fail "iperf3 is not installed; run: scripts/build/packages.sh bench"
bench_setup
client=$netns-client
add_netns "$client"
ip -n "$netns" link add wire type veth peer eth0 netns "$client"
ip -n "$netns" address add 10.97.0.1/24 dev wire
ip -n "$netns" link set wire up
ip -n "$client" address add 10.97.0.2/24 dev eth0
ip -n "$client" link set eth0 up
start_containerd
start_registry
push_image
start_stellar
cat > "$work/app.json" <<END
{"name": "app", "services": [{"name": "main", "image": "$image", "process": {"args": ["sleep", "1000"]},
    "health_check": {"type": "none"},
    "stop_grace_period": "1ms", "ports": [{"port": "5201:5201", "mode": "mesh"}, {"port": "5203:5201", "mode": "host"}]}]}
END
quietly inside "$bin/sctl" apps create -f "$work/app.json"
address=$(inside "$bin/sctl" apps inspect app | awk '/Address:/ {print $2}')
background iperf nsenter --net="$work/state/ns/app.main.0/net" iperf3 -s
inside iptables -t nat -A PREROUTING -p tcp --dport 5202 -j DNAT --to-destination "$address:5201"

# throughput PORT: megabits per second.
throughput() {
    nsenter --net="/run/netns/$client" -- iperf3 -c 10.97.0.1 -p "$1" -t "$seconds" -f m > "$work/out" 2>&1 ||
        { cat "$work/out" >&2; fail "iperf3 failed"; }
    awk '/receiver/ {printf "%d", $7}' "$work/out"
}
mesh=() host=() floor=()
for ((round = 0; round < rounds; round++)); do
    mesh+=("$(throughput 5201)") floor+=("$(throughput 5202)") host+=("$(throughput 5203)")
done
by_hand=$(median "${floor[@]}")
line() { printf '%-32s %8.0f Mbit/s   by hand %8.0f Mbit/s   ratio %s\n' "$1" "$2" "$by_hand" "$(ratio "$2" "$by_hand")"; }
line "published port: host" "$(median "${host[@]}")"
line "published port: mesh" "$(median "${mesh[@]}")"

has_rule() { inside iptables-save -t nat | grep -q -- '--dport 5201 '; }
times=()
for ((round = 0; round < 5; round++)); do
    has_rule || fail "the port has no rule"
    start=$(now_ms)
    inside iptables -t nat -F
    wait_for 60 stellar has_rule
    times+=($(($(now_ms) - start)))
    sleep 2
done
printf '%-32s %8s ms       limit 2000\n' "rules back after a flush" "$(median "${times[@]}")"
