#!/usr/bin/env bash
# rpc.sh [ROUNDS [CALLS]]: compares StellarRPC with Python's grpcio (gRPC's C core). Measures both servers under h2load,
# both clients against each server (5 rounds of 20000 calls), and the throughput and memory use of a 1 GB stream.
#
# Each output line shows StellarRPC's result, grpcio's result, and their ratio. Needs h2load (nghttp2-client) and
# python3-grpcio. Set RPC_BENCH to the path of an rpc-bench binary to skip building it.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
cd "$root"
rounds=${1:-5}
calls=${2:-20000}
python=/usr/bin/python3

bench=${RPC_BENCH:-}
if [ -z "$bench" ]; then
    # With manifest caching, SwiftPM reuses a stale build plan after files are added to the parent package.
    build=(
        env STELLAR_RPC_BENCHMARK=1 swift build --package-path Benchmarks --scratch-path .build-bench -c release --static-swift-stdlib
        --disable-build-manifest-caching
    )
    quietly "${build[@]}" || fail "cannot build rpc-bench"
    bench=$("${build[@]}" --show-bin-path 2> /dev/null)/rpc-bench
fi
work=$(mktemp -d /tmp/stellar-bench.XXXXXX)
servers=()
trap 'kill "${servers[@]}" 2> /dev/null || true; rm -rf "$work"' EXIT

# start NAME COMMAND...: starts a server, and sets $port and $server (its PID).
start() {
    local name=$1
    shift
    "$@" > "$work/$name.log" 2>&1 &
    server=$!
    servers+=("$server")
    wait_for 20 "$name" grep -q PORT "$work/$name.log"
    port=$(awk '/^PORT/ {print $2}' "$work/$name.log")
}
start ours "$bench" serve
ours=$port ours_pid=$server
start theirs "$python" Benchmarks/grpcio_peer.py serve
theirs=$port theirs_pid=$server

# An empty message: not compressed, length 0.
printf '\0\0\0\0\0' > "$work/body"

# load PORT STREAMS: sends $calls calls over 8 connections, with STREAMS concurrent calls on each. Prints calls per second,
# and the median and p99 latency in microseconds.
load() {
    rm -f "$work/log"
    local call=(--data="$work/body" -H 'content-type: application/grpc' -H 'te: trailers' "http://127.0.0.1:$1/bench.Bench/Empty")
    within 300 h2load -c 8 -m "$2" -t 1 -n "$calls" --log-file="$work/log" "${call[@]}" > "$work/out"
    grep -q "$calls succeeded, 0 failed" "$work/out" || { cat "$work/out" >&2; fail "calls failed"; }
    # h2load cannot see grpc-status. A failed unary call has no message, so count the messages, and read one more call's status.
    grep -qF "($((5 * calls))) data" "$work/out" || { cat "$work/out" >&2; fail "some calls returned no message"; }
    has 'grpc-status: 0' nghttp --verbose --null-out --timeout=30 "${call[@]}" >&2 || fail "a call returned a gRPC error"
    echo "$(awk '/^finished in/ {print int($4)}' "$work/out")" \
        "$(cut -f 3 "$work/log" | sort -n | awk '{a[NR] = $1} END {print a[int(NR * 0.5)], a[int(NR * 0.99)]}')"
}

# line WHAT UNIT OURS THEIRS
line() { printf '%-46s %9.0f %-5s grpcio %9.0f %-5s ratio %6s\n' "$1" "$3" "$2" "$4" "$2" "$(ratio "$3" "$4")"; }

# report TITLE NAME: prints the medians of the rounds, from $work/NAME.ours and $work/NAME.theirs.
report() {
    local column what unit
    for column in 1:calls:/s 2:p50:us 3:p99:us; do
        IFS=: read -r column what unit <<< "$column"
        line "$1: $what" "$unit" "$(median $(cut -d ' ' -f "$column" "$work/$2.ours"))" \
            "$(median $(cut -d ' ' -f "$column" "$work/$2.theirs"))"
    done
}

# unary WHO PORT CONCURRENCY
unary() {
    case $1 in
        ours) "$bench" unary "$2" "$calls" "$3" ;;
        theirs) "$python" Benchmarks/grpcio_peer.py unary "$2" "$calls" "$3" ;;
    esac
}

# Warm up both servers, then alternate between them.
load "$ours" 1 > /dev/null
load "$theirs" 1 > /dev/null
for ((round = 0; round < rounds; round++)); do
    load "$ours" 1 >> "$work/server.ours"
    load "$theirs" 1 >> "$work/server.theirs"
    load "$ours" 10 >> "$work/many.ours"
    load "$theirs" 10 >> "$work/many.theirs"
    for who in ours theirs; do
        unary $who "$ours" 8 >> "$work/client.$who"
        unary $who "$theirs" 8 >> "$work/cross.$who"
        unary $who "$ours" 1 >> "$work/alone.$who"
    done
done
report "server, 8 connections, 1 call each" server
report "server, 8 connections, 10 calls each" many
report "client, 8 calls at a time, our server" client
report "client, 8 calls at a time, grpcio's server" cross
report "client, 1 call at a time, our server" alone

# highest PID: prints the process's peak resident memory in MB (VmHWM in proc(5)).
highest() { awk '/^VmHWM/ {printf "%.1f", $2 / 1024}' "/proc/$1/status" 2> /dev/null || true; }
# stream COMMAND...: runs a client, and sets $rate (MB per second) and $memory (its peak resident memory).
stream() {
    local now client
    "$@" > "$work/stream" &
    client=$!
    memory=0
    while kill -0 "$client" 2> /dev/null; do
        now=$(highest "$client")
        memory=${now:-$memory}
        sleep 0.02
    done
    wait "$client"
    rate=$(cat "$work/stream")
}
before=$(highest "$ours_pid") before_theirs=$(highest "$theirs_pid")
stream "$bench" stream "$ours" 1000 1000000
ours_rate=$rate ours_memory=$memory
stream "$python" Benchmarks/grpcio_peer.py stream "$theirs" 1000 1000000
line "stream of 1000 messages of 1 MB" MB/s "$ours_rate" "$rate"
line "stream: the client's highest RSS" MB "$ours_memory" "$memory"
line "stream: the server's highest RSS" MB "$(highest "$ours_pid")" "$(highest "$theirs_pid")"
line "the server's highest RSS before the stream" MB "$before" "$before_theirs"
