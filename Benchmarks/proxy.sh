#!/usr/bin/env bash
# proxy.sh [ROUNDS [SECONDS]]: compares a node's proxy with a bare Caddy that has the same server as a fixed upstream
# (15 rounds of 2 seconds). It measures the rate and latency at 32 connections, and in a third as many rounds, Caddy's CPU time
# for each request at 256. Also compares the request metric with the number of requests that were sent.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
rounds=${1:-15} seconds=${2:-2}
command -v wrk > /dev/null || fail "wrk is not installed; run: scripts/build/packages.sh bench"
bench_setup
trap 'inside "$bin/sctl" apps delete web > /dev/null 2>&1; sleep 3; bench_teardown' EXIT
start_containerd
start_registry
push_image
start_stellar
cat > "$work/web.json" <<END
{"name": "web", "services": [{"name": "page", "image": "$image", "process": {"args": ["sleep", "1000"]},
    "stop_grace_period": "1ms", "health_check": {"type": "none"},
    "endpoints": [{"service": "http", "protocol": "http", "host": "hello.test", "port": 8080}]}]}
END
quietly inside "$bin/sctl" apps create -f "$work/web.json"
address=$(inside "$bin/sctl" apps inspect web | awk '/Address:/ {print $2}')

# caddy NAME CONFIGURATION [PREFIX...]: starts Caddy with this Caddyfile. PREFIX is a wrapper command, such as nsenter.
caddy() {
    mkdir -p "$work/$1"
    printf '{\n  admin off\n  auto_https off\n}\n%s\n' "$2" > "$work/$1/Caddyfile"
    background "$1" "${@:3}" env HOME="$work/$1" caddy run --config "$work/$1/Caddyfile"
}
caddy upstream ':8080 {
    respond "hello"
}' nsenter --net="$work/state/ns/web.page.0/net"
caddy bare ":81 {
    reverse_proxy $address:8080
}"
bare_pid=$pid
fetch() { inside curl -sf -H 'Host: hello.test' "http://127.0.0.1:$1/"; }
wait_for 30 bare fetch 81
wait_for 30 stellar fetch 80

proxy_pid=$(inside ss -Hltnp 'sport = :80' | grep -oE 'caddy[^"]*",pid=[0-9]+' | awk -F= 'NR == 1 {print $2}') ||
    fail "cannot find the proxy's process"

# load PORT CONNECTIONS: leaves wrk's report in $work/out.
load() {
    inside wrk -t 2 -c "$2" -d "$seconds" --latency -H 'Host: hello.test' "http://127.0.0.1:$1/" > "$work/out"
    ! grep -E 'Non-2xx|Socket errors' "$work/out" >&2 || fail "requests failed"
    awk '/requests in/ {print $1}' "$work/out" >> "$work/sent-$1"
}

# cpu_time PORT PID: the microseconds of CPU time that the process uses for a request, at 256 connections.
cpu_time() {
    local before
    before=$(awk '{print $14 + $15}' "/proc/$2/stat")
    load "$1" 256
    awk -v before="$before" -v hz="$(getconf CLK_TCK)" -v requests="$(tail -n 1 "$work/sent-$1")" \
        '{printf "%.1f", ($14 + $15 - before) * 1000000 / hz / requests}' "/proc/$2/stat"
}

# measure PORT: requests per second and p99 in microseconds.
measure() {
    load "$1" 32
    awk '/Requests\/sec/ {rate = $2} $1 == "99%" {
        value = $2 + 0; if ($2 ~ /ms$/) value *= 1000; else if ($2 !~ /us$/) value *= 1000000; p99 = value
    } END {printf "%d %d", rate, p99}' "$work/out"
}
our_rates=() our_ends=() their_rates=() their_ends=()
for ((round = 0; round < rounds; round++)); do
    read -r rate end <<< "$(measure 80)"; our_rates+=("$rate") our_ends+=("$end")
    read -r rate end <<< "$(measure 81)"; their_rates+=("$rate") their_ends+=("$end")
done
# These come first, because wrk leaves a request unfinished on each connection, and only the metric counts those.
sent=$(awk '{sum += $1} END {print sum}' "$work/sent-80")
counted=$(inside "$bin/sctl" metrics | awk '/^stellar_http_requests_total/ {sum += $2} END {print sum}')
our_times=() their_times=()
for ((round = 0; round < rounds; round += 3)); do
    our_times+=("$(cpu_time 80 "$proxy_pid")")
    their_times+=("$(cpu_time 81 "$bare_pid")")
done
# shellcheck disable=SC2086
line() { printf '%-32s %8.0f %-3s  bare Caddy %8.0f %-3s  ratio %s\n' "$1" "$(median $2)" "$4" "$(median $3)" "$4" "$(paired "$2" "$3")"; }
line "proxy: requests" "${our_rates[*]}" "${their_rates[*]}" /s
line "proxy: p99" "${our_ends[*]}" "${their_ends[*]}" us
line "proxy: CPU at 256 connections" "${our_times[*]}" "${their_times[*]}" us
record proxy-cpu "$(paired "${our_times[*]}" "${their_times[*]}")"
record proxy-rate "$(paired "${our_rates[*]}" "${their_rates[*]}")"
record proxy-p99 "$(paired "${our_ends[*]}" "${their_ends[*]}")"
printf '%-32s %8d      sent       %8d      ratio %s\n' "proxy: requests in the metric" "$counted" "$sent" "$(ratio "$counted" "$sent")"
