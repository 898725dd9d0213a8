#!/usr/bin/env bash
# access.sh [NODES [SECONDS]]: measures the cost of cluster security by comparing a secured and an insecure cluster of
# NODES (3) nodes. Idle CPU time is measured for SECONDS (60).
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
[ "$(id -u)" = 0 ] || fail "needs root for network namespaces"
bin=${STELLAR_BIN:-$root/bin}
[ -x "$bin/stellar" ] || fail "$bin/stellar does not exist; run: make release"
nodes=${1:-3} seconds=${2:-60} calls=301 warm_up=50
work=$(mktemp -d /tmp/stellar-bench.XXXXXX)
lab=$root/.build/debug/stellar-lab
quietly "$root/scripts/build/debug.sh" --product stellar-lab || fail "cannot build stellar-lab"
teardown() {
    for kind in secured open; do
        "$lab" clean --directory "$work/$kind" --prefix "b${kind:0:1}$$" > /dev/null 2>&1 || true
    done
    rm -rf "$work"
}
trap teardown EXIT

up() { # up KIND FLAG...
    local kind=$1
    shift
    STELLAR_PROGRAMS=$bin "$lab" up --directory "$work/$kind" --prefix "b${kind:0:1}$$" --nodes "$nodes" --containerd none \
        -- "$@" > "$work/$kind.log" 2>&1 || { cat "$work/$kind.log" >&2; fail "the $kind cluster does not start"; }
}
up secured
up open --insecure

# Run `sctl cluster nodes` against a cluster's first node, over its Unix socket or over TCP.
socket() { "$bin/sctl" --addr "unix://$work/$1/0/state/stellar.sock" cluster nodes > /dev/null; }
address() { nsenter --net="/run/netns/b${1:0:1}$$n0" "$bin/sctl" --addr 10.77.0.1:9000 cluster nodes > /dev/null; }

us() { local t=$EPOCHREALTIME; echo "${t/[.,]/}"; }
# compare WHAT CALL [BETWEEN]: times CALL on both clusters alternately, and runs BETWEEN after each pair, so that all are
# measured under the same load. Sets $added to the secured cluster's extra time, in microseconds.
compare() {
    local what=$1 call=$2 kind start i orders=("secured open" "open secured")
    local -A times=([secured]="" [open]="")
    for ((i = -warm_up; i < calls; i++)); do
        for kind in ${orders[i & 1]}; do
            start=$(us)
            "$call" $kind
            [ $i -lt 0 ] || times[$kind]+=" $(($(us) - start))"
        done
        "${3:-true}"
    done
    local ours floor
    ours=$(median ${times[secured]})
    floor=$(median ${times[open]})
    added=$((ours - floor))
    printf '%-44s %6s us   open %6s us   ratio %s\n' "$what" "$ours" "$floor" "$(paired "${times[secured]}" "${times[open]}")"
}
compare "cluster nodes, by the socket" socket
compare "cluster nodes, by the address" address

umask 077
mkdir -p "$work/home/stellar/contexts"
"$bin/sctl" --addr "unix://$work/secured/0/state/stellar.sock" -q cluster access grant bench --role view > "$work/home/stellar/contexts/secured"
printf 'stellar context\naddress: 10.77.0.1:9000\n' > "$work/home/stellar/contexts/open"
login() { XDG_CONFIG_HOME=$work/home STELLAR_CONTEXT=$1 nsenter --net="/run/netns/b${1:0:1}$$n1" "$bin/sctl" cluster nodes > /dev/null; }
clang -O2 "$root/Benchmarks/tls_floor.c" -o "$work/tls_floor" -lssl -lcrypto
# authority.pem also contains the CA's private key, so copy only the certificate.
pki=$work/secured/0/data/pki
{ cat "$pki/node.pem"; sed '/END CERTIFICATE/q' "$pki/authority.pem"; cat "$pki/node.key"; } > "$work/floor.pem"
handshake() { "$work/tls_floor" "$work/floor.pem" >> "$work/floors" || fail "tls_floor failed"; }
compare "cluster nodes, with a certificate" login handshake
floor=$(median $(cat "$work/floors"))
printf '%-44s %6s us   OpenSSL alone %s us   ratio %s\n' "what the certificate adds" "$added" "$floor" "$(ratio "$added" "$floor")"

# User and system time of all daemons of a cluster, in clock ticks.
ticks() { for n in $(seq 0 $((nodes - 1))); do cat "/proc/$(cat "$work/$1/$n/pid")/stat"; done | awk '{s += $14 + $15} END {print s}'; }
secured=$(ticks secured) open=$(ticks open)
sleep "$seconds"
secured=$(($(ticks secured) - secured)) open=$(($(ticks open) - open))
printf '%-44s %6s ms   open %6s ms   ratio %s\n' "CPU of $nodes idle daemons in $seconds s" $((secured * 10)) $((open * 10)) "$(ratio "$secured" "$open")"
