#!/usr/bin/env bash
# link.sh [MEGABYTES]: sends MEGABYTES (300) of random data over a link of 200 Mbit/s with a round trip of 50 ms, with `images push`,
# `cp` in each direction and `volumes copy`. It compares the elapsed time of each command with plain TCP on the same link.
#
# First the client is at the far end of the link, and both nodes are together. For the volume, the link is between the nodes.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
megabytes=${1:-300}
[[ $megabytes =~ ^[1-9][0-9]{0,3}$ ]] || fail "give 1 to 9999 megabytes"

separate_nodes() {
    add_link apart "${prefix}n0" "${prefix}n1"
    in_host 0 ip route add 10.77.0.2/32 dev apart-a src 10.77.0.1
    in_host 1 ip route add 10.77.0.1/32 dev apart-b src 10.77.0.2
}

# make_image NAME DIRECTORY: writes $work/NAME.tar, an image whose only layer has the files of the directory.
make_image() {
    local image=$work/$1.image digest
    mkdir "$image"
    tar -C "$2" -cf "$image/layer.tar" .
    digest=$(sha256sum "$image/layer.tar" | cut -d ' ' -f 1)
    jq -n --arg architecture "$(dpkg --print-architecture)" --arg layer "sha256:$digest" \
        '{os: "linux", $architecture, config: {}, rootfs: {type: "layers", diff_ids: [$layer]}}' > "$image/config.json"
    jq -n '[{Config: "config.json", Layers: ["layer.tar"]}]' > "$image/manifest.json"
    tar -C "$image" -cf "$work/$1.tar" manifest.json config.json layer.tar
    rm -r "$image"
}

start_app() {
    mkdir -p "$work/busybox/bin"
    cp /bin/busybox "$work/busybox/bin"
    for program in sh sleep tar; do ln -s busybox "$work/busybox/bin/$program"; done
    make_image busybox "$work/busybox"
    quietly on 0 images push "$work/busybox.tar" --name busybox:bench
    cat > "$work/compose.yaml" << 'END'
name: bench
services:
  idle:
    image: busybox:bench
    command: [/bin/sleep, "9999"]
    stop_signal: KILL
    volumes: ["data:/data"]
volumes: {data: {}}
END
    quietly on 0 volumes create bench.data --node node-0
    quietly on 0 deploy -f "$work/compose.yaml"
}

# plain_tcp SENDER_NAMESPACE RECEIVER_NAMESPACE RECEIVER_ADDRESS: prints the milliseconds until the receiver has read the file.
plain_tcp() {
    nsenter --net="/run/netns/$2" timeout 600 /usr/bin/python3 -c '
import socket, sys
connection, _ = socket.create_server((sys.argv[1], 5201)).accept()
while connection.recv(1 << 20):
    pass' "$3" > "$work/receiver.log" 2>&1 &
    wait_for 20 receiver sh -c "nsenter --net=/run/netns/$2 ss -Hltn 'sport = 5201' | grep ."
    time_transfer nsenter --net="/run/netns/$1" /usr/bin/python3 -c '
import socket, sys
connection = socket.create_connection((sys.argv[1], 5201))
connection.sendfile(open(sys.argv[2], "rb"))
connection.shutdown(socket.SHUT_WR)
connection.recv(1)' "$3" "$work/random/file"
}

# measure WHAT KEY FLOOR COMMAND...
measure() {
    local ours
    ours=$(time_transfer "${@:4}")
    report "$1, $megabytes MB" "$ours" "$3" "link-$2"
}

lab_setup 2
mkdir "$work/random"
head -c "${megabytes}MB" /dev/urandom > "$work/random/file"
make_image random "$work/random"
start_app
connect_laptop

up=$(plain_tcp "$netns" "${prefix}n0" 10.77.0.1)
measure 'images push' push "$up" laptop images push "$work/random.tar" --name random:bench
measure 'cp to a replica' cp-in "$up" laptop cp "$work/random/file" bench.idle:/data
down=$(plain_tcp "${prefix}n0" "$netns" 10.78.1.2)
measure 'cp from a replica' cp-out "$down" laptop cp bench.idle:/data/file "$work/copy"
cmp "$work/random/file" "$work/copy" || fail "the file has changed on its way"

separate_nodes
across=$(plain_tcp "${prefix}n0" "${prefix}n1" 10.77.0.2)
measure 'volumes copy' volume "$across" on 0 volumes copy bench.data --to node-1
