#!/usr/bin/env bash
# folders.sh [FILES [ROUNDS]]: measures a deploy of a mounted directory with FILES files of 2 kB (20000, in 3 rounds), against
# one of 10 files. It reports one changed file and no change, for a read-only mount and for a writable one.
#
# Both directories are in Git. The watch is turned off, because it would add the same five seconds to each deploy.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
files=${1:-20000} rounds=${2:-3}
lab_setup 1
export XDG_CACHE_HOME=$work/cache
sctl=("$bin/sctl" --addr "unix://$work/lab/0/state/stellar.sock")
deploy() { quietly within 300 "${sctl[@]}" deploy -f "$work/$1/compose.yaml"; }

# create APP FILES MODE: makes a project, and deploys it.
create() {
    mkdir -p "$work/$1/site"
    head -c $(($2 * 1500)) /dev/urandom | base64 -w 2000 | (
        cd "$work/$1/site"
        seq 0 $((($2 - 1) / 100)) | xargs mkdir
        awk '{name = int((NR - 1) / 100) "/" NR ".txt"; print > name; close(name)}'
    )
    cat > "$work/$1/compose.yaml" << END
name: $1
services:
  web:
    image: busybox
    command: [sleep, "1000000"]
    stop_grace_period: 0s
    deploy: {update_config: {monitor: 1ms}}
    volumes: ["./site:/site:$3"]
END
    git -C "$work/$1" init -q
    git -C "$work/$1" add .
    deploy "$1"
}

# checksums [PREFIX...]: hashes the names and contents of the files in the directory `site`, here or through a command.
checksums() { "$@" sh -c 'find site -type f | xargs md5sum' | LC_ALL=C sort | md5sum; }
check() {
    [ "$(cd "$work/$1" && checksums)" = "$(checksums within 120 "${sctl[@]}" exec "$1.web" --)" ] ||
        fail "the replica of $1 does not have the project's files"
}

# compare WHAT MODE EDIT: runs the command EDIT on a file of each project, and times their deploys in turn.
compare() {
    local round size t0 t1 t2 large=() small=()
    for ((round = 0; round < rounds; round++)); do
        for size in large small; do "$3" "$work/$size-$2/site/0/1.txt"; done
        t0=$(now_ms); deploy "large-$2"; t1=$(now_ms)
        deploy "small-$2"; t2=$(now_ms)
        large+=($((t1 - t0))) small+=($((t2 - t1)))
    done
    for size in large small; do check "$size-$2"; done
    printf '%-30s %6s ms   10 files %6s ms   ratio %s\n' "$1" "$(median "${large[@]}")" "$(median "${small[@]}")" \
        "$(paired "${large[*]}" "${small[*]}")"
}
change() { now_ms >> "$1"; }

for mount in ro:read-only rw:writable; do
    mode=${mount%:*}
    progress "deploying $files files as a ${mount#*:} mount"
    create "large-$mode" "$files" "$mode"
    create "small-$mode" 10 "$mode"
    compare "${mount#*:}, one changed file" "$mode" change
    compare "${mount#*:}, no change" "$mode" true
done
