#!/usr/bin/env bash
# networks.sh [APPS [ROUNDS]]: measures the cost of networks on a node with many compose projects (100 apps, 9 rounds). It compares
# a deploy with one on an empty node, and TCP throughput between two containers with and without the rules that separate networks.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
apps=${1:-100} rounds=${2:-9}
command -v iperf3 > /dev/null || fail "iperf3 is not installed; run: scripts/build/packages.sh bench"
bench_setup
start_containerd
start_registry
push_image
start_stellar
cat > "$work/compose.yaml" << END
services:
  main: {image: '$image', command: [sleep, '1000'], stop_grace_period: 1ms, x-stellar: {update: {min_healthy_time: 0s}}}
END
deploy() { quietly inside "$bin/sctl" deploy -f "$work/compose.yaml" -p "$1"; }

# Prints the median time of a first deploy, in milliseconds.
deploy_time() {
    local times=() start round
    for ((round = 0; round < rounds; round++)); do
        start=$(now_ms)
        deploy timed
        times+=($(($(now_ms) - start)))
        quietly inside "$bin/sctl" rm timed
        sleep 1.5
    done
    median "${times[@]}"
}
empty=$(deploy_time)
for ((app = 0; app < apps; app++)); do deploy "app$app"; done
report "deploy with $apps apps, beside none" "$(deploy_time)" "$empty"

quietly inside "$bin/sctl" apps scale app0 2
background iperf nsenter --net="$work/state/ns/app0.main.1/net" iperf3 -s
in_client() { nsenter --net="$work/state/ns/app0.main.0/net" -- "$@"; }
server=$(in_client dig +short @127.0.0.11 main.1)
wait_for 20 iperf in_client iperf3 -c "$server" -n 1K
throughput() { in_client iperf3 -c "$server" -t 2 -f m | awk '/receiver/ {printf "%d", $7}'; }

# A running daemon would restore the rules.
kill "$stellar_pid"
wait "$stellar_pid" || true
for family in ip inet bridge; do inside nft list table $family stellar-stellar0; done > "$work/rules"
filtered=() open=()
for ((round = 0; round < rounds; round++)); do
    filtered+=("$(throughput)")
    inside nft 'delete table ip stellar-stellar0; delete table inet stellar-stellar0; delete table bridge stellar-stellar0'
    open+=("$(throughput)")
    inside nft -f "$work/rules"
done
ours=$(median "${filtered[@]}") floor=$(median "${open[@]}")
printf '%-32s %8.0f Mbit/s   no rules %8.0f Mbit/s   ratio %s   goal 0.95\n' "between containers" "$ours" "$floor" "$(ratio "$ours" "$floor")"
