#!/usr/bin/env bash
# gossip.sh [NODES[,NODES...] [ROUNDS [IDLE_SECONDS [BUSY_SECONDS]]]]     (8,64,100 1 60 60)
#
# Compares clusters of `gossip-node` (release build) and Serf agents on this machine, with the same number of nodes, profile
# (lan) and network namespace.
#
# Needs serf, and root to create a network namespace in which loopback traffic can be counted. Set GOSSIP_NODE to the path of
# a gossip-node binary to skip building it.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
cd "$root"
[ "$(id -u)" = 0 ] || fail "needs root for a network namespace"
command -v serf > /dev/null || fail "serf is not installed; run: scripts/build/packages.sh bench"

program=${GOSSIP_NODE:-}
if [ -z "$program" ]; then
    build=(swift build -c release --static-swift-stdlib -Xswiftc -use-ld=lld --scratch-path .build-gossip --product gossip-node)
    quietly "${build[@]}" || fail "cannot build gossip-node"
    program=$("${build[@]}" --show-bin-path 2> /dev/null)/gossip-node
fi
work=$(mktemp -d /tmp/stellar-bench.XXXXXX)
netns=stellar-bench-$$
trap 'ip netns delete "$netns" 2> /dev/null || true; rm -rf "$work"' EXIT
strip -o "$work/gossip-node" "$program"
ip netns add "$netns"
inside ip link set lo up
inside python3 Benchmarks/gossip_bench.py "$work/gossip-node" "${1:-8,64,100}" "${2:-1}" "${3:-60}" "${4:-60}"
