#!/usr/bin/env bash
# stalls.sh [MEGABYTES [FILESYSTEM]]: measures pgbench's slowest transaction during `volumes copy` and `backups run`, on a database
# of MEGABYTES (2000). FILESYSTEM is `host` for that of /tmp, or `xfs` for XFS on a loop device. By default, both run.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
megabytes=${1:-2000} filesystem=${2:-} status=0
case $filesystem in
    host) target=2000 ;;
    xfs) target=300 ;;
    '')
        for filesystem in host xfs; do "$0" "$megabytes" $filesystem || status=1; done
        exit $status
        ;;
    *) fail "the filesystem must be host or xfs, not '$filesystem'" ;;
esac
lab_setup 2
volumes=$work/lab/0/data/volumes
pgbench=(nsenter "--net=/run/netns/${prefix}n0" env PGUSER=postgres PGPASSWORD=secret pgbench -h 127.0.0.1)

# The file is sparse. It has room for the database, its log and captures of both. The lab unmounts it.
mount_xfs() {
    truncate -s $((megabytes * 4 + 8000))M "$work/xfs"
    mkfs.xfs -q -m reflink=1 "$work/xfs"
    mkdir -p "$volumes"
    cp -a "$volumes" "$work/volumes"
    mount -o loop "$work/xfs" "$volumes"
    losetup --direct-io=on "$(findmnt -no SOURCE "$volumes")"
    cp -aT "$work/volumes" "$volumes"
}

start_database() {
    quietly skopeo copy "$("$root/scripts/test/app-image.sh" postgres)" "oci:$work/image"
    quietly on 0 images push "$work/image" --name postgres:bench
    cat > "$work/compose.yaml" << 'END'
name: bench
services:
  db:
    image: postgres:bench
    environment: {POSTGRES_PASSWORD: secret}
    ports: ["5432:5432"]
    volumes: ["data:/var/lib/postgresql/data"]
    healthcheck: {test: pg_isready -h 127.0.0.1, start_period: 5m}
volumes: {data: {}}
END
    quietly on 0 volumes create bench.data --node node-0
    quietly on 0 deploy -f "$work/compose.yaml" --allow public-database
    # Each unit of scale adds 15 MB.
    quietly "${pgbench[@]}" --initialize --scale $(((megabytes + 14) / 15))
    quietly on 0 exec bench.db -- psql -c CHECKPOINT
}

# measure TITLE COMMAND...: a command that fails has missed the target, however short its stall was.
measure() {
    local client start took outcome=""
    "${pgbench[@]}" --no-vacuum --client 4 --time 86400 --log --log-prefix "$work/latency" > "$work/pgbench.log" 2>&1 &
    client=$!
    wait_for 60 pgbench test -s "$work/latency.$client"
    sleep 5
    start=$SECONDS
    quietly "${@:2}" || outcome=', FAILED' status=1
    took=$((SECONDS - start))
    # pgbench takes this signal as the end of --time, and completes its log.
    kill -ALRM $client || true
    wait $client || fail "pgbench failed: $(cat "$work/pgbench.log")"
    printf '  %-42s %6d ms (target %s)   took %s s at %.0f transactions/s%s\n' "$1" \
        "$(awk '$3 > longest {longest = $3} END {print int(longest / 1000)}' "$work/latency.$client")" \
        $target $took "$(awk '$1 == "tps" {print $3}' "$work/pgbench.log")" "$outcome"
}

[ "$filesystem" = host ] || mount_xfs
start_database
echo "longest stall of pgbench, $megabytes MB on $(findmnt -no FSTYPE --target "$volumes")"
measure "undisturbed" sleep 10
measure "first copy" on 0 volumes copy bench --to node-1
measure "update of the copy" on 0 volumes copy bench --to node-1
set_up_backups
measure "first backup" on 0 backups run
measure "second backup" on 0 backups run
exit $status
