#!/usr/bin/env bash
# services.sh [ROUNDS [SECONDS]]: compares TCP throughput between two containers through a service address and over a direct
# connection (5 rounds of 3 seconds).
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
rounds=${1:-5} seconds=${2:-3}
command -v iperf3 > /dev/null || fail "iperf3 is not installed; run: scripts/build/packages.sh bench"
bench_setup
start_containerd
start_registry
push_image
start_stellar
service='"image": "'$image'", "process": {"args": ["sleep", "1000"]}, "stop_grace_period": "1ms"'
echo '{"name": "app", "services": [{"name": "client", '"$service"'}, {"name": "server", '"$service"'}]}' > "$work/app.json"
quietly inside "$bin/sctl" deploy -f "$work/app.json"
background iperf nsenter --net="$work/state/ns/app.server.0/net" iperf3 -s

in_client() { nsenter --net="$work/state/ns/app.client.0/net" -- "$@"; }
stable=$(in_client dig +short @127.0.0.11 server)
replica=$(in_client dig +short @127.0.0.11 server.0)
[ -n "$stable" ] && [ "$stable" != "$replica" ] || fail "the service has no address of its own"
wait_for 20 iperf in_client iperf3 -c "$stable" -n 1K

# throughput ADDRESS: megabits per second.
throughput() {
    in_client iperf3 -c "$1" -t "$seconds" -f m > "$work/out" 2>&1 || { cat "$work/out" >&2; fail "iperf3 failed"; }
    awk '/receiver/ {printf "%d", $7}' "$work/out"
}
forwarded=() direct=()
for ((round = 0; round < rounds; round++)); do
    forwarded+=("$(throughput "$stable")") direct+=("$(throughput "$replica")")
done
ours=$(median "${forwarded[@]}") floor=$(median "${direct[@]}")
printf '%-32s %8.0f Mbit/s   direct %8.0f Mbit/s   ratio %s   goal 0.95\n' "service address" "$ours" "$floor" "$(ratio "$ours" "$floor")"
