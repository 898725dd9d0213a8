#!/usr/bin/env bash
# dashboard.sh [REPLICAS]: measures the dashboard's size, how long its data takes to arrive with REPLICAS (100) replicas on three
# nodes, how soon a change appears, and the daemon's CPU time for request metrics as a share of the proxy's.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
replicas=${1:-100}
lab_setup 3

cat > "$work/app.json" << END
{"name": "shop", "services": [{"name": "web", "image": "busybox", "replicas": $replicas, "stop_grace_period": "1ms",
    "process": {"args": ["httpd", "-f", "-h", "/etc"]}, "health_check": {"type": "none"}, "endpoints": ["shop.test:80/http"]}]}
END
quietly on 0 deploy -f "$work/app.json"
token=$(on 0 cluster access grant bench --role view --token 2> /dev/null)
get() { in_host 1 curl -sk --no-buffer --noproxy '*' --oauth2-bearer "$token" "https://10.77.0.1:9001$1" "${@:2}"; }
line() { printf '%-52s %8s %-5s %s\n' "$@"; }

files=("$root"/Dashboard/*)
line "page: size, as served" "$(($(for file in "${files[@]}"; do get "/${file##*/}"; done | wc -c) / 1000))" kB "target 200"

# until_event PATTERN: reads the event stream up to the first line that matches.
until_event() { grep -q -m 1 "$1" < <(get /v1/watch --max-time 10); }
elapsed() { local start; start=$(now_ms); "$@" > /dev/null; echo $(($(now_ms) - start)); }
ours=() floor=() changes=()
for round in 1 2 3 4 5 6 7; do
    ours+=("$(elapsed until_event '^event: apps')")
    floor+=("$(elapsed on 0 ls -o json)")
    # Another node makes the change.
    { until_event '"scheduling":"cordoned"'; now_ms > "$work/seen"; } &
    sleep "1.$round"
    start=$(now_ms)
    quietly on 1 node cordon node-2
    wait $!
    changes+=($(($(cat "$work/seen") - start)))
    quietly on 1 node uncordon node-2
done
report "data of $replicas replicas (floor: sctl ls -o json)" "$(median "${ours[@]}")" "$(median "${floor[@]}")"
line "a change on another node appears after" "$(median "${changes[@]}")" ms "target 1000"

# ticks PID: CPU time so far (proc_pid_stat(5)).
ticks() { awk '{print $14 + $15}' "/proc/$1/stat"; }
sleep 15
daemon=$(cat "$work/lab/0/pid")
caddy=$(on 0 proxy list --status -o json | awk '/"pid"/ {print $2 + 0}')
before=("$(ticks "$daemon")" "$(ticks "$caddy")")
in_host 0 wrk -t 1 -c 16 -d 30 -H 'Host: shop.test' http://127.0.0.1/hosts > "$work/wrk"
counted=$(on 0 metrics | awk '/^stellar_http_request_duration_seconds_count/ {print $2}')
share=$(ratio $((100 * ($(ticks "$daemon") - before[0]))) $(($(ticks "$caddy") - before[1])))
line "under load: all of the daemon's CPU time, of Caddy's" "$share" % "target 5"
line "requests counted, of those that wrk completed" "$(ratio "$counted" "$(awk '/requests in/ {print $1}' "$work/wrk")")" "" ""
