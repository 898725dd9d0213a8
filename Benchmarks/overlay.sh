#!/usr/bin/env bash
# overlay.sh [ROUNDS]: measures the TCP throughput between the container subnets of two nodes, with each overlay. It prints the
# median of ROUNDS (3) of 5 seconds.
#
# The hosts are network namespaces on one link, with no added delay or loss. The daemons run without containerd.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
rounds=${1:-3}
[[ $rounds =~ ^[1-9][0-9]?$ ]] || fail "give 1 to 99 rounds"
command -v iperf3 > /dev/null || fail "iperf3 is not installed; run: scripts/build/packages.sh bench"
bench_setup

# at HOST COMMAND...
at() { nsenter --net="/run/netns/$netns-$1" -- "${@:2}"; }
sctl() { "$bin/sctl" --addr "unix://$work/$1/state/stellar.sock" "${@:2}"; }

# start_node HOST FLAG... Device names are unique, because the hosts share /run, where wireguard-go creates a socket per device.
start_node() {
    netns=$netns-$1 background "$1" env PATH="$bin:$PATH" "$bin/stellar" server --node-name "$1" --bridge "$1x$$" \
        --data-dir "$work/$1/data" --state-dir "$work/$1/state" --containerd-addr "$work/none.sock" "${@:2}"
    wait_for 120 "$1" sctl "$1" version
}

# gateway HOST: prints the host's address in its container subnet.
gateway() { at "$1" ip -4 -o address show dev "$1x$$" | awk '{sub("/.*", "", $4); print $4}' | grep .; }

# reaches SENDER RECEIVER. A new node may start with the other's subnet.
reaches() {
    local from to
    from=$(gateway "$1") && to=$(gateway "$2") && [ "$from" != "$to" ] && at "$1" busybox ping -c 1 -W 1 -I "$from" "$to"
}

# throughput SENDER RECEIVER: Mbit/s, on the path that a proxy uses to reach another node's replicas.
throughput() {
    at "$1" timeout 60 iperf3 --client "$(gateway "$2")" --bind "$(gateway "$1")" --time 5 --omit 1 --json |
        jq -e '.end.sum_received.bits_per_second / 1e6'
}

# measure OVERLAY
measure() {
    local sender=${1:0:1}1 receiver=${1:0:1}2 label=$1 rates=()
    progress "measuring $1"
    add_netns "$netns-$sender"
    add_netns "$netns-$receiver"
    at "$sender" ip link add eth0 up type veth peer eth0 netns "$netns-$receiver"
    at "$receiver" ip link set eth0 up
    at "$sender" ip address add 10.81.0.1/24 dev eth0
    at "$receiver" ip address add 10.81.0.2/24 dev eth0
    start_node "$sender" --bind-addr 10.81.0.1 --overlay "$1"
    start_node "$receiver" --bind-addr 10.81.0.2 --peer 10.81.0.1 --join "$(sctl "$sender" cluster token --quiet)"
    netns=$netns-$receiver background "iperf-$1" iperf3 --server --forceflush
    wait_for 20 "iperf-$1" grep listening "$work/iperf-$1.log"
    wait_for 120 "$receiver" reaches "$sender" "$receiver"
    for _ in $(seq "$rounds"); do rates+=("$(throughput "$sender" "$receiver")"); done
    if [ "$1" = wireguard ]; then
        label="wireguard (wireguard-go)"
        [ -z "$(at "$sender" ip -o link show type wireguard)" ] || label="wireguard (kernel)"
    fi
    printf '%-44s %8.0f Mbit/s\n' "$label" "$(median "${rates[@]}")"
}

measure routes
measure wireguard
