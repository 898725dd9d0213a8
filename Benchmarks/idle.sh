#!/usr/bin/env bash
# idle.sh [SECONDS]: measures a daemon's memory and CPU use for SECONDS (10), first idle and then with 50 containers
# that each log a line per second. Also measures binary sizes and `sctl` run times.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
bench_setup
start_containerd
start_stellar
seconds=${1:-10}

# ticks PID: CPU time so far, in ms (proc(5), utime and stime of /proc/PID/stat).
ticks() { awk -v hz="$(getconf CLK_TCK)" '{print ($14 + $15) * 1000 / hz}' "/proc/$1/stat"; }

# at_rest WHAT MEGABYTES MILLISECONDS: prints the daemon's memory and CPU use next to the given limits.
at_rest() {
    local before after rss anon
    before=$(ticks "$stellar_pid")
    sleep "$seconds"
    after=$(ticks "$stellar_pid")
    rss=$(awk '/^VmRSS/ {print $2 / 1024}' "/proc/$stellar_pid/status")
    anon=$(awk '/^RssAnon/ {print $2 / 1024}' "/proc/$stellar_pid/status")
    printf '%-44s %8.1f MB       limit %s (anonymous: %.1f)\n' "$1: RSS" "$rss" "$2" "$anon"
    printf '%-44s %8.2f ms/s     limit %s\n' "$1: CPU" "$(awk -v a="$before" -v b="$after" -v s="$seconds" 'BEGIN {print (b - a) / s}')" "$3"
}
sleep 2
at_rest "idle daemon" 25 2

for binary in stellar sctl; do
    size=$(stat -c %s "$bin/$binary")
    printf '%-44s %8.1f MB\n' "size of $binary" "$(awk -v s="$size" 'BEGIN {print s / 1e6}')"
done

# median_of COMMAND...: the median of 21 runs, in ms.
median_of() {
    local i t0 t1 times=()
    for ((i = 0; i < 21; i++)); do
        t0=${EPOCHREALTIME/[.,]/}
        "$@" > /dev/null
        t1=${EPOCHREALTIME/[.,]/}
        times+=($((t1 - t0)))
    done
    awk -v m="$(median "${times[@]}")" 'BEGIN {printf "%.1f", m / 1000}'
}
floor=$(median_of inside /bin/true)
for line in "version" "cluster nodes"; do
    # shellcheck disable=SC2086
    took=$(median_of inside "$bin/sctl" $line)
    printf '%-44s %8s ms       (%s of it to start any program)\n' "sctl $line" "$took" "$floor"
done

start_registry
push_image
cat > "$work/fifty.json" <<END
{"name": "fifty", "services": [{"name": "web", "image": "$image", "replicas": 50, "stop_grace_period": "1ms",
 "process": {"args": ["sh", "-c", "while :; do echo a line; sleep 1; done"]}}]}
END
quietly inside "$bin/sctl" apps create -f "$work/fifty.json"
sleep 10
at_rest "50 containers that print" 35 5
quietly inside "$bin/sctl" apps delete fifty
