#!/usr/bin/env bash
# idle.sh [SECONDS]: measures a node's memory and CPU use for SECONDS (10), first idle and then with 50 containers
# that each log a line per second. Also measures binary sizes and `sctl` run times.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
bench_setup
start_containerd
start_stellar
seconds=${1:-10}

# at_rest WHAT: prints the memory and CPU use of all of Stellar's processes, and of the daemon alone.
# shellcheck disable=SC2046
at_rest() {
    printf '%-44s %8s ms/s\n' "$1: CPU of all processes" "$(cpu_per_second "$seconds" $(stellar_pids))"
    printf '%-44s %8s ms/s\n' "$1: CPU of the daemon" "$(cpu_per_second "$seconds" "$stellar_pid")"
    printf '%-44s %8s MB       %s processes\n' "$1: PSS of all processes" "$(pss_mb $(stellar_pids))" "$(stellar_pids | wc -l)"
    printf '%-44s %8s MB       anonymous: %.1f\n' "$1: PSS of the daemon" "$(pss_mb "$stellar_pid")" \
        "$(awk '/^RssAnon/ {print $2 / 1024}' "/proc/$stellar_pid/status")"
}
sleep 2
at_rest "no apps"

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
at_rest "50 containers"
quietly inside "$bin/sctl" apps delete fifty
