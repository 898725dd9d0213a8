#!/usr/bin/env bash
# nat.sh [NODES [IDLE_SECONDS [ROUNDS [METERED]]]]: measures a WireGuard cluster of NODES (10) nodes. Two are public, and each of the
# others is behind its own NAT with random ports. The first METERED (0) of those have the label stellar.metered=true.
#
#   - Idle traffic: the IP bytes in both directions on the busiest uplink during IDLE_SECONDS (600), scaled to a day and to
#     30 days. If there are metered nodes, only they count. With 0 ROUNDS, this is the only measurement, and 3 nodes are enough.
#   - TCP throughput between two hidden nodes, compared with a WireGuard hub that is set up by hand (ROUNDS (3) of 5 seconds).
#   - The longest time in ROUNDS until one hidden node reaches another, after the receiver's NAT address changes or the relay dies.
#   - The longest time in ROUNDS until a public node notices that a hidden node is cut off, and then that it is back.
#
# Hosts are network namespaces, with no added delay or loss. The daemons run without containerd, and have no apps.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
nodes=${1:-10}
idle=${2:-600}
rounds=${3:-3}
metered=${4:-0}
((nodes >= (rounds ? 4 : 3) && nodes <= 90 && idle >= 1 && rounds >= 0 && rounds <= 50 && metered >= 0 && metered <= nodes - 2)) ||
    fail "give 4 to 90 nodes, at least 1 second, 0 to 50 rounds, and at most NODES - 2 metered nodes"
((rounds == 0)) || command -v iperf3 > /dev/null || fail "iperf3 is not installed; run: scripts/build/packages.sh bench"
bench_setup

# at NAME COMMAND...: runs a command on a host (h1, h2, ...) or on a hidden host's NAT (nat3, ...).
at() { nsenter --net="/run/netns/$netns-$1" -- "${@:2}"; }
# start_at NAME LOG COMMAND...
start_at() { netns=$netns-$1 background "${@:2}"; }
sctl() { "$bin/sctl" --addr "unix://$work/$1/state/stellar.sock" "${@:2}"; }

# add_machine NAME ADDRESS UPSTREAM_NAMESPACE. The upstream end of its link is named after the machine.
add_machine() {
    add_netns "$netns-$1"
    ip -n "$3" link add "$1" up type veth peer eth0 netns "$netns-$1"
    printf '%s\n' 'link set eth0 up' "address add $2/24 dev eth0" "route add default via ${2%.*}.254" | at "$1" ip -batch -
}

# add_public NAME NUMBER
add_public() {
    add_machine "$1" "203.0.113.$2" "$netns"
    inside ip link set "$1" master internet
}

add_hidden() {
    add_public "nat$1" "$1"
    add_machine "h$1" "192.168.$1.2" "$netns-nat$1"
    at "nat$1" ip address add "192.168.$1.254/24" dev "h$1"
    at "nat$1" sysctl -qw net.ipv4.ip_forward=1
    at "nat$1" iptables -t nat -A POSTROUTING -o eth0 -j MASQUERADE --random-fully
    at "nat$1" iptables -A INPUT -i eth0 -j DROP
}

# start_node NUMBER FLAG... Device names are unique, because the hosts share /run, where wireguard-go creates a socket per device.
start_node() {
    start_at "h$1" "h$1" env PATH="$bin:$PATH" "$bin/stellar" server --node-name "h$1" --overlay wireguard --bridge "n$1x$$" \
        --data-dir "$work/$1/data" --state-dir "$work/$1/state" --containerd-addr "$work/none.sock" "${@:2}"
    wait_for 120 "h$1" sctl "$1" version
}

sees_all() { sctl "$1" cluster nodes --output json | jq -e "map(select(.node.status == \"alive\")) | length == $nodes" || ! sleep 1; }
settle() { for number in $(seq "$nodes"); do wait_for 300 "h$number" sees_all "$number"; done; }

# receiver FIELD: prints a field of h4, as h3 lists it. All measured traffic goes from h3 to h4.
receiver() { sctl 3 cluster nodes --output json | jq -er ".[].node | select(.name == \"h4\").$1"; }

# Prints the bytes that each measured host has sent and received through its NAT, one host per line.
uplink_bytes() {
    for number in $(seq 3 $((metered ? metered + 2 : nodes))); do at "nat$number" iptables -nvxL FORWARD 1 | awk '{print $2}'; done
}

# by_hand NUMBER PEER_SETTING...: gives the host a WireGuard device at 10.80.0.NUMBER.
by_hand() {
    local device=wg$1x$$
    at "h$1" ip link add "$device" type wireguard 2> /dev/null || at "h$1" wireguard-go "$device" > /dev/null 2>&1
    at "h$1" wg set "$device" private-key "$work/key$1" listen-port 51820 "${@:2}"
    at "h$1" ip address add "10.80.0.$1/24" dev "$device"
    at "h$1" ip link set "$device" up
}
public_key() { wg pubkey < "$work/key$1"; }

# throughput HOST ADDRESS: Mbit/s.
throughput() { at "$1" timeout 60 iperf3 --client "$2" --time 5 --omit 1 --json | jq -e '.end.sum_received.bits_per_second / 1e6'; }

# time_to_reach HOST ADDRESS: prints the milliseconds until a ping succeeds.
time_to_reach() {
    local start
    start=$(now_ms)
    wait_for 300 "$1" at "$1" busybox ping -c 1 -W 1 "$2"
    echo $(($(now_ms) - start))
}

has_status() { sctl 1 cluster nodes --output json | jq -e "any(.node.name == \"h4\" and .node.status == \"$1\")" || ! sleep 0.5; }

# time_to_list STATUS: prints the milliseconds until h1 lists h4 with this status.
time_to_list() {
    local start
    start=$(now_ms)
    wait_for 600 h1 has_status "$1"
    echo $(($(now_ms) - start))
}

# longest MILLISECONDS...: in seconds.
longest() { ratio "$(printf '%s\n' "$@" | sort -n | tail -n 1)" 1000; }

# report_recovery WHAT MILLISECONDS...
report_recovery() { printf '%-44s %8.1f s (goal: at most 30)\n' "$1" "$(longest "${@:2}")"; }

progress "starting $nodes nodes"
inside ip link add internet address 02:00:00:00:00:fe up type bridge
inside ip address add 203.0.113.254/24 dev internet
for number in 1 2; do add_public "h$number" $number; done
for number in $(seq 3 "$nodes"); do add_hidden "$number"; done
start_node 1
token=$(sctl 1 cluster token --uses "$nodes" --quiet)
for number in $(seq 2 "$nodes"); do start_node "$number" --peer 203.0.113.1 --join "$token"; done
settle
for number in $(seq 3 $((metered + 2))); do sctl 1 node label "h$number" stellar.metered=true > /dev/null; done

progress "measuring idle traffic for $idle seconds"
# Let the traffic of joining end first.
sleep $((idle < 150 ? idle : 150))
for number in $(seq 3 "$nodes"); do at "nat$number" iptables -A FORWARD; done
sleep "$idle"
bytes=$(uplink_bytes | sort -n | tail -n 1)
printf '%-44s %8.1f MB a day (goal: under 50 with 10 nodes)\n' "idle hidden node, $nodes nodes" "$(ratio $((bytes * 86400 / idle)) 1000000)"
printf '%-44s %8.0f MB a month (goal: at most 500 if metered)\n' "the same, $metered metered" "$(ratio $((bytes * 86400 * 30 / idle)) 1000000)"
((rounds > 0)) || exit 0

# Gossip uses the address inside the tunnel.
target=$(receiver gossip_address)
target=${target%:*}

for number in 101 102 103; do (umask 077 && wg genkey > "$work/key$number"); done
add_public h101 101
at h101 sysctl -qw net.ipv4.ip_forward=1 net.ipv4.conf.{all,default}.send_redirects=0
by_hand 101 peer "$(public_key 102)" allowed-ips 10.80.0.102/32 peer "$(public_key 103)" allowed-ips 10.80.0.103/32
for number in 102 103; do
    add_hidden $number
    by_hand $number peer "$(public_key 101)" endpoint 203.0.113.101:51820 allowed-ips 10.80.0.0/24 persistent-keepalive 25
done
for name in h4 h103; do
    start_at $name "iperf-$name" iperf3 --server --forceflush
    wait_for 20 "iperf-$name" grep listening "$work/iperf-$name.log"
done
time_to_reach h102 10.80.0.103 > /dev/null
time_to_reach h3 "$target" > /dev/null
ours=() hand=()
for _ in $(seq "$rounds"); do
    ours+=("$(throughput h3 "$target")")
    hand+=("$(throughput h102 10.80.0.103)")
done
printf '%-44s %8.0f Mbit/s  by hand %.0f   ratio %s (goal: at least 0.9)\n' "relayed throughput" \
    "$(median "${ours[@]}")" "$(median "${hand[@]}")" "$(paired "${ours[*]}" "${hand[*]}")"

times=()
for round in $(seq "$rounds"); do
    settle
    # Removing the address also removes the NAT's mappings.
    at nat4 ip -4 address flush dev eth0
    at nat4 ip address add "203.0.113.$((200 + round))/24" dev eth0
    at nat4 ip route add default via 203.0.113.254
    times+=("$(time_to_reach h3 "$target")")
done
report_recovery "traffic resumes after a new NAT address" "${times[@]}"

times=()
for _ in $(seq "$rounds"); do
    settle
    connection=$(receiver connection) || true
    [[ $connection == "via h"[12] ]] || fail "h3 should reach h4 through a public node, but the connection is '$connection'"
    inside ip link set "${connection#via }" nomaster
    times+=("$(time_to_reach h3 "$target")")
    inside ip link set "${connection#via }" master internet
done
report_recovery "traffic resumes after the relay dies" "${times[@]}"

noticed=() times=()
for _ in $(seq "$rounds"); do
    settle
    # A metered node is probed at the usual rate until it has answered again.
    sleep "$nodes"
    inside ip link set nat4 nomaster
    noticed+=("$(time_to_list dead)")
    inside ip link set nat4 master internet
    times+=("$(time_to_list alive)")
done
printf '%-44s %8.1f s\n' "a node that is cut off is listed as dead" "$(longest "${noticed[@]}")"
report_recovery "it is listed as alive after the outage" "${times[@]}"
