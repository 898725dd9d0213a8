#!/usr/bin/env bash
# volumes.sh [ROUNDS [MEGABYTES]]: measures moves and copies of a volume of MEGABYTES (1000) between two hosts of the lab, with 1% of
# the data changed: the downtime of a move against a full copy while stopped, the bytes that an update of a copy sends, and how long
# that update freezes the service. The results are the medians of ROUNDS (3).
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
rounds=${1:-3} megabytes=${2:-1000}
lab_setup 2

# The service records the time every 10 ms, so the longest gap is its downtime. If /data/armed exists when the service is told to
# stop, it changes 1% of its data first. A move has finished its first pass by then, and must send all of that during the downtime.
cat > "$work/service" <<'END'
beat() { read -r now _ < /proc/uptime; echo "$now" >> /data/beats; }
trap 'if rm /data/armed; then sh /data/change; : > /data/beats; fi; beat; exit' TERM
while :; do beat; usleep 10000; done
END
cat > "$work/app.json" <<'END'
{"name": "bench", "services": [{"name": "main", "image": "busybox", "volumes": ["data:/data"], "stop_grace_period": "5m",
    "process": {"args": ["sh", "/data/service"]}}]}
END

data() { echo "$work/lab/$1/data/volumes/bench.data/data"; }
received() { in_host "$1" awk '/eth0:/ {print $2}' /proc/net/dev; }

# gap NODE: prints the service's longest pause since the last call, in milliseconds.
gap() {
    sleep 1
    awk 'NR > 1 && $1 - last > longest {longest = $1 - last} {last = $1} END {printf "%d", longest * 1000}' "$(data "$1")/beats"
    : > "$(data "$1")/beats"
}

# fill LAYOUT: writes the data on node 0, and a script that changes 1% of it.
fill() {
    local directory
    directory=$(data 0)
    cp "$work/service" "$directory"
    if [ "$1" = files ]; then
        head -c "${megabytes}M" /dev/urandom | split -d -a 3 -b $((megabytes * 1048576 / 1000 + 1)) - "$directory/file"
        echo "for f in /data/file?00; do dd if=/dev/urandom of=\$f bs=\$(stat -c %s \$f) count=1 conv=notrunc 2> /dev/null; done"
    else
        head -c "${megabytes}M" /dev/urandom > "$directory/file"
        echo "for page in \$(seq 0 100 $((megabytes * 128 - 1))); do"
        echo "dd if=/dev/urandom of=/data/file bs=8k seek=\$page count=1 conv=notrunc 2> /dev/null; done"
    fi > "$directory/change"
    sync -f "$directory"
}

# Without this, a transfer could reuse old data, and the disk would fill up.
empty_trash() { rm -rf "$work"/lab/[01]/data/volumes/.trash/*; }

# measure LAYOUT TITLE
measure() {
    local ours="" floor="" sent="" frozen="" before round
    quietly on 0 volumes create bench.data --node node-0
    fill "$1"
    quietly on 0 apps create -f "$work/app.json"
    for ((round = 0; round < rounds; round++)); do
        gap 0 > /dev/null
        sleep 0.1
        quietly on 0 apps stop bench
        quietly on 0 volumes move bench --to node-1
        quietly on 0 apps start bench
        floor+=" $(gap 1)"
        empty_trash
        touch "$(data 1)/armed"
        quietly on 0 volumes move bench --to node-0
        ours+=" $(gap 0)"
        empty_trash
    done
    # A standby update is the same operation as this command.
    quietly on 0 volumes copy bench --to node-1
    for ((round = 0; round < rounds; round++)); do
        on 0 exec bench.main -- sh /data/change
        gap 0 > /dev/null
        before=$(received 1)
        quietly on 0 volumes copy bench --to node-1
        sent+=" $(($(received 1) - before))"
        frozen+=" $(gap 0)"
    done
    quietly on 0 apps delete bench
    quietly on 0 volumes delete bench.data
    empty_trash

    echo "$2"
    printf '%-44s %6s ms   stopped %6s ms   ratio %s (target 0.20)\n' "  downtime of a move" "$(median $ours)" "$(median $floor)" \
        "$(paired "$ours" "$floor")"
    printf '%-44s %6s %% of the volume (target 5)\n' "  sent by an update of a copy" "$(ratio "$(median $sent)" $((megabytes * 1048576 / 100)))"
    printf '%-44s %6s ms%s\n' "  freeze during that update" "$(median $frozen)" "$([ "$1" != files ] || echo ' (target 1000)')"
}

measure files "$megabytes MB in 1,000 files, 10 of them rewritten"
measure pages "$megabytes MB in one file, every 100th page of 8 KiB rewritten"
