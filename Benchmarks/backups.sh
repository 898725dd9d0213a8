#!/usr/bin/env bash
# backups.sh [ROUNDS [MEGABYTES]]: compares the backup and restore of a running service's volume with restic alone. The volume has
# MEGABYTES (2000) in 1,000 files. Also measures the upload after 1% of the files changed, and the daemon's peak memory.
# The results are the medians of ROUNDS (3).
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
rounds=${1:-3} megabytes=${2:-2000}
lab_setup 1
data=$work/lab/0/data/volumes/bench.data/data
daemon=/proc/$(cat "$work/lab/0/pid")

alone() { restic --repo "$work/alone/repository" --cache-dir "$work/alone/cache" --password-file "$work/password" "$@"; }
stored() { du -sb "$work/backups" | cut -f 1; }
checksums() { (cd "$data" && cksum file*); }

# timed NAME COMMAND...: adds the command's time in milliseconds to the results for NAME.
timed() {
    local start
    sync -f "$work"
    start=$(now_ms)
    quietly "${@:2}"
    results[$1]+=" $(($(now_ms) - start))"
}

# round BYTES: fills the volume with new data, so that restic cannot deduplicate it.
round() {
    local size=$(($1 / 1000)) before file
    head -c $((size * 1000)) /dev/urandom | split -d -a 3 -b $size - "$data/file"
    quietly alone init
    # Resets the peak memory; see proc(5).
    echo 5 > "$daemon/clear_refs"
    timed backup_alone alone backup "$data"
    timed backup on 0 backups run

    for file in "$data"/file?00; do head -c $size /dev/urandom > "$file"; done
    before=$(stored)
    quietly on 0 backups run
    results[uploaded]+=" $(ratio $(($(stored) - before)) $(($1 / 100)))"

    before=$(checksums)
    rm "$data"/file*
    timed restore_alone alone restore latest --target "$work/alone/restored"
    timed restore on 0 backups restore bench --yes
    [ "$(checksums)" = "$before" ] || fail "the restored files differ"
    timed restore_no_backup on 0 backups restore bench --yes --no-backup
    results[memory]+=" $(awk '$1 == "VmHWM:" {print $2 / 1024}' "$daemon/status")"
    rm -rf "$work/alone"
}

# measure BYTES
measure() {
    results=()
    for _ in $(seq "$rounds"); do round "$1"; done
}

cat > "$work/app.json" << 'END'
{"name": "bench", "services": [{"name": "main", "image": "busybox", "volumes": ["data:/data"], "stop_grace_period": "0s",
    "update": {"min_healthy_time": "0s"}, "process": {"args": ["sleep", "100000"]}}]}
END
quietly on 0 apps create -f "$work/app.json"
set_up_backups
declare -A results
measure $((megabytes * 100000))
small=$(median ${results[memory]})
measure $((megabytes * 1000000))

echo "$megabytes MB in 1,000 files"
results[restore_no_backup_alone]=${results[restore_alone]}
for step in backup restore restore_no_backup; do
    printf '  %-42s %6s ms   restic %6s ms   ratio %s (target 1.30)\n' $step "$(median ${results[$step]})" \
        "$(median ${results[${step}_alone]})" "$(paired "${results[$step]}" "${results[${step}_alone]}")"
done
printf '  %-42s %6s %% of the volume (target 5)\n' "uploaded after 10 files changed" "$(median ${results[uploaded]})"
printf '  %-42s %6.1f MB   with a tenth of the data %.1f MB\n' "peak memory of the daemon" "$(median ${results[memory]})" "$small"
