#!/usr/bin/env bash
# apps.sh [COUNT...]: measures how a deploy and `sctl ls` grow with the number of other apps (1, 15 and 45).
#
# Each app has a web service with a host name, and a database with a volume and a health check. They run on two nodes.
# The ratios compare each count with the first one.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
counts=("$@")
[ $# -gt 0 ] || counts=(1 15 45)
[[ ${counts[*]} =~ ^[1-9][0-9\ ]*$ ]] || fail "unknown argument; see --help"
rounds=7

# write_project APP VERSION
write_project() {
    mkdir -p "$work/$1"
    cat > "$work/$1/compose.yaml" << END
name: $1
services:
  web:
    image: server
    command: [sh, -c, 'echo $2 > /tmp/index.html; exec httpd -f -h /tmp']
    stop_grace_period: 0s
    x-ports: ["$1.test:80/http"]
    x-stellar: {update: {min_healthy_time: 0s}}
  db:
    image: server
    command: [httpd, -f]
    volumes: ["data:/data"]
    healthcheck: {test: [CMD, sh, -c, "exit 0"]}
    stop_grace_period: 0s
volumes: {data: {}}
END
}

push_server() {
    mkdir -p "$work/image"/{bin,tmp}
    cp /bin/busybox "$work/image/bin"
    for name in sh httpd; do ln -s busybox "$work/image/bin/$name"; done
    local podman=(podman --root "$work/podman" --runroot "$work/podman-run" --storage-driver vfs)
    tar -C "$work/image" -c . | quietly "${podman[@]}" import - server
    quietly "${podman[@]}" save --output "$work/server.tar" server
    quietly on 0 images push "$work/server.tar" --name server
}

lab_setup 2
push_server
deployed=1 version=0 first=()
write_project web 0
quietly on 0 deploy -f "$work/web/compose.yaml"
for count in "${counts[@]}"; do
    for (( ; deployed < count; deployed++)); do
        write_project "app$deployed" 0
        quietly on 0 deploy -f "$work/app$deployed/compose.yaml"
    done
    sleep 5
    updates=() lists=()
    for ((round = 0; round < rounds; round++)); do
        version=$((version + 1))
        write_project web $version
        times=$(in_host 0 /usr/bin/python3 "$root/Benchmarks/deploy_bench.py" 80 $version \
            "$bin/sctl" --addr "unix://$work/lab/0/state/stellar.sock" deploy -f "$work/web/compose.yaml")
        updates+=("${times% *}")
        sleep 1
        start=$(now_ms)
        on 0 ls > /dev/null
        lists+=($(($(now_ms) - start)))
    done
    now=("$(median "${updates[@]}")" "$(median "${lists[@]}")")
    [ ${#first[@]} != 0 ] || first=("${now[@]}")
    printf '%4s apps   an update is live after %5s ms (%s)   ls %4s ms (%s)\n' "$count" \
        "${now[0]}" "$(ratio "${now[0]}" "${first[0]}")" "${now[1]}" "$(ratio "${now[1]}" "${first[1]}")"
done
