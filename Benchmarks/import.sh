#!/usr/bin/env bash
# import.sh [ROUNDS [MEGABYTES]]: measures `sctl deploy --from-docker` with a volume of MEGABYTES (1000) in 5,000 files, less the
# time of a deploy without data. The floor is a local rsync of that volume, flushed to disk. Reports the medians of ROUNDS (3).
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
rounds=${1:-3} megabytes=${2:-1000}
lab_setup 1
source "$root/Benchmarks/docker.sh"
start_docker || fail "apt-get cannot download docker.io"
export PATH=$work/docker/usr/bin:$PATH DOCKER_HOST=unix://$work/docker.sock

cat > "$work/compose.yaml" <<END
name: old
services:
  web: {image: busybox, command: httpd -f, stop_grace_period: 0s, volumes: ["data:/data"]}
volumes: {data: }
END
quietly docker create --name old --label com.docker.compose.project=old --label com.docker.compose.service=web \
    --stop-signal KILL --network none --volume data:/data server httpd -f
data=$(docker volume inspect --format '{{.Mountpoint}}' data)
head -c "${megabytes}M" /dev/urandom | split -d -a 4 -b $((megabytes * 1048576 / 5000 + 1)) - "$data/file"

# deploy [OPTION...]: prints how long a deploy takes, and removes the app again.
deploy() {
    sync -f "$work"
    local start
    start=$(now_ms)
    quietly on 0 deploy -f "$work/compose.yaml" --yes "$@"
    echo $(($(now_ms) - start))
    quietly on 0 rm old
    quietly on 0 volumes delete old.data
    rm -rf "$work"/lab/0/data/volumes/.trash/*
}

deploy > /dev/null
ours=() floor=()
for ((round = 0; round < rounds; round++)); do
    quietly docker start old
    ours+=($(($(deploy --from-docker) - $(deploy))))
    start=$(now_ms)
    rsync -aHAXS --numeric-ids "$data/" "$work/copy"
    sync -f "$work"
    floor+=($(($(now_ms) - start)))
    rm -rf "$work/copy"
done
report "import of $megabytes MB, beside rsync" "$(median "${ours[@]}")" "$(median "${floor[@]}")"
