#!/usr/bin/env bash
# volumes.sh [FILES [ROUNDS]]: copies a volume of FILES (5000) files of 4 kB to a nearby node, again with nothing changed, and with one new file.
# It compares the elapsed time of `volumes copy` with `rsync -aHAX` into a local directory, and prints the medians of ROUNDS (3).
#
# Stellar's copy is on disk when the command returns. rsync's need not be.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
files=${1:-5000} rounds=${2:-3}
[[ $files =~ ^[1-9][0-9]{0,6}$ && $rounds =~ ^[1-9][0-9]?$ ]] || fail "give 1 to 9999999 files, and 1 to 99 rounds"

# fill DIRECTORY: writes the files, a hundred to a directory. Their text compresses to half its size.
fill() {
    local start count
    for ((start = 0; start < files; start += 100)); do
        count=$((files - start < 100 ? files - start : 100))
        mkdir "$1/$start"
        openssl rand -hex $((count * 2000)) | tr -d '\n' | split -b 4000 - "$1/$start/"
    done
}

lab_setup 2
first=() first_floor=() again=() again_floor=() update=() update_floor=()
for ((round = 0; round < rounds; round++)); do
    volume=bench.data$round
    primary=$work/lab/0/data/volumes/$volume/data
    quietly on 0 volumes create $volume --node node-0
    fill "$primary"
    # A copy waits briefly for files that have only just been written.
    sleep 3
    first_floor+=("$(time_transfer rsync -aHAX "$primary/" "$work/copy$round")")
    first+=("$(time_transfer on 0 volumes copy $volume --to node-1)")
    again_floor+=("$(time_transfer rsync -aHAX "$primary/" "$work/copy$round")")
    again+=("$(time_transfer on 0 volumes copy $volume --to node-1)")
    echo new > "$primary/new"
    sleep 3
    update_floor+=("$(time_transfer rsync -aHAX "$primary/" "$work/copy$round")")
    update+=("$(time_transfer on 0 volumes copy $volume --to node-1)")
    diff -r "$primary" "$work/lab/1/data/volumes/$volume/data" || fail "the copy differs from the volume"
done
report "first copy, $files files" "$(median "${first[@]}")" "$(median "${first_floor[@]}")" volume-first
report "copy of an unchanged volume, $files files" "$(median "${again[@]}")" "$(median "${again_floor[@]}")" volume-unchanged
report "copy with one new file, $files files" "$(median "${update[@]}")" "$(median "${update_floor[@]}")" volume-update
