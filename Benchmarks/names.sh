#!/usr/bin/env bash
# names.sh [ROUNDS [SECONDS]]: compares the nameserver with unbound and dnsmasq (9 rounds of 2 seconds). Measures
# queries for one name, 1,000 names and a cached upstream name, p99 latency at a fixed rate, and an update among 10,000
# names.
# dnsperf, unbound and dnsmasq each use one thread. An echo server shows the limit of dnsperf itself.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
rounds=${1:-9} seconds=${2:-2} count=1000
for program in dnsperf unbound dnsmasq; do
    command -v "$program" > /dev/null || fail "$program is not installed; run: scripts/build/packages.sh bench"
done
bench_setup
printf 'far.example.org A\n' > "$work/cached"
printf 'n1.bench.test A\n' > "$work/one"
seq "$count" | sed 's/.*/n&.bench.test A/' > "$work/many"

# A separate dnsmasq is the upstream server for all three nameservers.
background world dnsmasq --no-daemon --no-resolv --no-hosts --port=5300 --listen-address=127.0.0.1 --bind-interfaces \
    --address=/far.example.org/10.1.1.1 --local-ttl=300
start_stellar --upstream-dns-addr 127.0.0.1:5300
for number in $(seq "$count"); do
    inside "$bin/sctl" nameserver create "n$number.bench.test" 10.0.0.1 > /dev/null
done
ours=$(inside ip -4 -o address show dev stellar0 | awk '{sub("/.*", "", $4); print $4}')
# All three listen on the same address, so that their packets pass through the same firewall rules.
background dnsmasq dnsmasq --no-daemon --no-resolv --no-hosts --port=5302 --listen-address="$ours" --bind-interfaces \
    --server=127.0.0.1#5300 --cache-size=10000 \
    --conf-file=<(seq "$count" | sed 's/.*/host-record=n&.bench.test,10.0.0.1/')
{
    printf 'server:\n  num-threads: 1\n  interface: %s@5301\n  username: ""\n  chroot: ""\n  do-daemonize: no\n' "$ours"
    printf '  access-control: %s allow\n' "$ours"
    printf '  pidfile: "%s"\n  do-not-query-localhost: no\n  module-config: "iterator"\n' "$work/unbound.pid"
    printf '  local-zone: "bench.test." static\n'
    seq "$count" | sed 's/.*/  local-data: "n&.bench.test. A 10.0.0.1"/'
    printf 'forward-zone:\n  name: "."\n  forward-addr: 127.0.0.1@5300\nremote-control:\n  control-enable: no\n'
} > "$work/unbound.conf"
background unbound unbound -c "$work/unbound.conf"
clang -O2 "$root/Benchmarks/names_floor.c" -o "$work/names_floor"
background echo "$work/names_floor" "$ours" 5303
declare -A server=([ours]="-s $ours" [unbound]="-s $ours -p 5301" [dnsmasq]="-s $ours -p 5302" [echo]="-s $ours -p 5303")
for port in 5301 5302 5303; do wait_for 10 unbound inside dig "@$ours" -p $port n1.bench.test; done

# rate WHO FILE: prints queries per second. Exits if any response has an error code.
rate() {
    # shellcheck disable=SC2086
    inside dnsperf ${server[$1]} -d "$work/$2" -l "$seconds" -c 8 -T 1 -q 100 > "$work/out" 2>&1 || { cat "$work/out" >&2; fail "dnsperf failed"; }
    grep -q 'NOERROR.*(100.00%)' "$work/out" || { cat "$work/out" >&2; fail "not all answers of $1 are right"; }
    awk '/Queries per second/ {printf "%d", $4}' "$work/out"
}

for file in one many cached; do
    declare -A rates=()
    for ((round = 0; round < rounds; round++)); do
        for who in ours unbound dnsmasq echo; do rates[$who]+=" $(rate "$who" "$file")"; done
    done
    # shellcheck disable=SC2086
    our=$(median ${rates[ours]})
    for who in unbound dnsmasq echo; do
        # shellcheck disable=SC2086
        their=$(median ${rates[$who]})
        printf '%-32s %8.0f /s   %-8s %8.0f /s   ratio %s\n' "names: $file" "$our" "$who" "$their" \
            "$(paired "${rates[ours]}" "${rates[$who]}")"
    done
done

# p99 WHO: prints the p99 latency in microseconds, at 5,000 queries per second.
p99() {
    # shellcheck disable=SC2086
    inside dnsperf ${server[$1]} -d "$work/many" -l "$seconds" -Q 5000 -v > "$work/out" 2>&1
    grep -q 'Queries lost: *0 ' "$work/out" || fail "$1 lost queries"
    awk '$1 == ">" {printf "%d\n", $NF * 1e6}' "$work/out" | sort -n | awk '{a[NR] = $1} END {print a[int(NR * 0.99)]}'
}
declare -A ends=()
for ((round = 0; round < rounds; round++)); do
    for who in ours unbound dnsmasq; do ends[$who]+=" $(p99 "$who")"; done
done
# shellcheck disable=SC2086
for who in unbound dnsmasq; do
    our=$(median ${ends[ours]}) their=$(median ${ends[$who]})
    printf '%-32s %8.0f us   %-8s %8.0f us   ratio %s\n' "names: p99 at 5,000 /s" "$our" "$who" "$their" \
        "$(paired "${ends[ours]}" "${ends[$who]}")"
done

# One machine cannot run 10,000 replicas, so use DNS records instead. Both update the zone through the same function.
seq $((count + 1)) 10000 | inside xargs -P 4 -I N "$bin/sctl" nameserver create nN.bench.test 10.0.0.1 > /dev/null
# change NUMBER: adds a record, and prints the elapsed milliseconds. The very next query must return the new address.
change() {
    local start
    start=$(now_ms)
    inside "$bin/sctl" nameserver create "new$1.bench.test" "10.0.1.$1" > /dev/null
    echo $(($(now_ms) - start))
    [ "$(inside dig +short "@$ours" "new$1.bench.test")" = "10.0.1.$1" ] || fail "a change is not answered"
}
quiet=$(rate ours many)
(for ((i = 1; i <= seconds; i++)); do change "$i"; sleep 0.9; done > "$work/changes") &
changing=$(rate ours many)
wait $!
printf '%-32s %8.0f ms   rate meanwhile by that before: %s\n' "names: a change among 10,000" "$(sort -n "$work/changes" | tail -n 1)" \
    "$(ratio "$changing" "$quiet")"
