#!/usr/bin/env bash
# backups.sh [ROUNDS [MEGABYTES]]: compares the elapsed time of the backup and restore of a running service's volume with restic
# alone. The volume has MEGABYTES (1000) in 1,000 files. Before the restore, the files are deleted. Before restore_over_new_data,
# a quarter of them get new data, which Stellar backs up first. Also measures the upload after 1% of the files changed, and the
# daemon's peak memory.
# Both sides use the same key, read their input from the disk, and take turns to back up first.
# The results are the medians of ROUNDS (4).
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
rounds=${1:-4} megabytes=${2:-1000}
lab_setup 1
data=$work/lab/0/data/volumes/bench.data/data
daemon=/proc/$(cat "$work/lab/0/pid")

alone() { restic --repo "$work/alone/repository" --cache-dir "$work/alone/cache" --password-file "$work/password" "$@"; }
stored() { du -sb "$work/backups" | cut -f 1; }
checksums() { (cd "$data" && cksum file*); }

# uncache DIRECTORY...: drops the files from the page cache, which would otherwise hold an unknown part of them.
uncache() {
    sync -f "$work"
    find "$@" -type f -exec python3 -c '
import os, sys
for path in sys.argv[1:]:
    with open(path) as file:
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)' {} +
}

# timed NAME COMMAND...: adds the command's time in milliseconds to the results for NAME.
timed() {
    local start
    uncache "$data" "$work/backups/data" "$work/alone"
    start=$(now_ms)
    quietly "${@:2}"
    results[$1]+=" $(($(now_ms) - start))"
}

# round NUMBER BYTES: fills the volume with new data, so that restic cannot deduplicate it.
round() {
    local size=$(($2 / 1000)) before file
    head -c $((size * 1000)) /dev/urandom | split -d -a 3 -b $size - "$data/file"
    mkdir "$work/alone"
    cp -a "$work/empty" "$work/alone/repository"
    # Resets the peak memory; see proc(5).
    echo 5 > "$daemon/clear_refs"
    if (($1 % 2 == 1)); then timed backup_alone alone backup "$data"; fi
    timed backup on 0 backups run
    if (($1 % 2 == 0)); then timed backup_alone alone backup "$data"; fi

    for file in "$data"/file?00; do head -c $size /dev/urandom > "$file"; done
    before=$(stored)
    quietly on 0 backups run
    results[uploaded]+=" $(ratio $(($(stored) - before)) $(($2 / 100)))"

    before=$(checksums)
    rm "$data"/file*
    timed restore_alone alone restore latest --target "$work/alone/restored"
    timed restore on 0 backups restore bench --yes
    [ "$(checksums)" = "$before" ] || fail "the restored files differ"
    head -c $((size * 250)) /dev/urandom | split -d -a 3 -b $size - "$data/file"
    timed restore_over_new_data on 0 backups restore bench --yes
    [ "$(checksums)" = "$before" ] || fail "the restored files differ"
    timed restore_no_backup on 0 backups restore bench --yes --no-backup
    results[memory]+=" $(awk '$1 == "VmHWM:" {print $2 / 1024}' "$daemon/status")"
    rm -rf "$work/alone"
}

cat > "$work/app.json" << 'END'
{"name": "bench", "services": [{"name": "main", "image": "busybox", "volumes": ["data:/data"], "stop_grace_period": "0s",
    "update": {"min_healthy_time": "0s"}, "process": {"args": ["sleep", "100000"]}}]}
END
quietly on 0 apps create -f "$work/app.json"
set_up_backups
# restic sets the cost of opening a new key by timing the machine, so two keys rarely cost the same.
cp -a "$work/backups" "$work/empty"
declare -A results
round 0 $((megabytes * 100000))
small=$(median ${results[memory]})
results=()
for number in $(seq "$rounds"); do round "$number" $((megabytes * 1000000)); done

echo "$megabytes MB in 1,000 files"
for step in backup restore restore_over_new_data restore_no_backup; do
    baseline=${results[${step%%_*}_alone]}
    printf '  %-42s %6s ms   restic %6s ms   ratio %s\n' $step "$(median ${results[$step]})" "$(median $baseline)" \
        "$(paired "${results[$step]}" "$baseline")"
done
printf '  %-42s %6s %% of the volume\n' "uploaded after 10 files changed" "$(median ${results[uploaded]})"
printf '  %-42s %6.1f MB   with a tenth of the data %.1f MB\n' "peak memory of the daemon" "$(median ${results[memory]})" "$small"
