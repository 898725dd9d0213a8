#!/usr/bin/env bash
# test-small-server.sh [BINARIES]: deploys the tutorial's app many times to a server of servers.sh with 1 GiB of memory and a small
# disk, beside an app that leaks memory and one that floods its log (`make soak`). No deploy or request may fail, and disk use and
# the daemon's memory must level off. Then it exhausts the memory and the inodes, and floods and crashes the proxy.
#
# BINARIES (default: bin) has release builds of stellar and sctl. The environment can set:
#   DEPLOYS=200   the number of deploys. A run of fewer than 30 does not check that usage levels off.
#   DISK=3072     the size of the server's disk in MiB, including the operating system
#   LAYER=64      the size of each deploy's new layer in MiB. Ten versions should not fit on the disk.
#   KEEP=1        leaves the machines running
#   STEPS='A B'   runs only these functions of this script. Set SERVERS_DIR to run them on machines that were kept.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/../.."
deploys=${DEPLOYS:-200}
disk=${DISK:-3072}
layer=${LAYER:-64}
for number in "$deploys" "$disk" "$layer"; do
    [[ $number =~ ^[1-9][0-9]*$ ]] || { echo "test-small-server: DEPLOYS, DISK and LAYER must be positive numbers, not '$number'" >&2; exit 2; }
done
logged_servers=1
source scripts/test/journey-lib.sh
use_lab small "${1:-bin}"

url=https://guestbook.example.com
# One line for each deploy: the disk use in MiB, and the daemon's anonymous memory in KiB.
samples=$SERVERS_DIR/samples

system_processes() { on 1 'systemctl show -P MainPID stellar containerd ssh && pidof caddy stellar-caddy'; }

runs_the_tutorials_app() {
    push debian:12-slim postgres:17
    install_sctl buildah
    sctl cluster init root@server1
    write_tutorial
    # The tutorial says to leave this line out on a single server.
    sed -i /standby:/d "$work/compose.yaml"
    sctl deploy
    eventually laptop curl -fsS -m 30 $url
    has Ada laptop curl -fsS -m 30 $url -d name=Ada
    system_processes > "$SERVERS_DIR/processes"
}

# deploy_script APP SCRIPT: runs a shell script without resource limits.
deploy_script() {
    jq -n --arg name "$1" --arg script "$2" \
        '{name: $name, services: {main: {image: "redis", restart: "always", entrypoint: ["sh", "-c", $script]}}}' > "$work/$1.yaml"
    sctl deploy --file "$1.yaml"
}

starts_a_leak_and_a_log_flood() {
    # About 20 MB/s. `sort` keeps its input in memory until the kernel kills it, and then starts again.
    deploy_script leak 'while :; do while printf "%1000000s\n" x; do sleep 0.05; done | sort; echo leak ended; done'
    # Up to 10 MB/s, which would fill the disk in minutes.
    deploy_script flood 'while :; do yes "`printf "flood %200s" x`" | head -n 5000; sleep 0.1; done'
    eventually has 'leak ended' sctl logs leak.main
}

# Each visit needs the proxy, DNS and the database.
starts_a_visitor() {
    laptop systemd-run --unit visitor sh -c \
        "while :; do curl -fsS -m 10 $url || date '+failed at %T'; sleep 0.2; done > /var/log/visits 2>&1"
}

# add_blob TYPE: stores standard input in the OCI layout $work/image, and prints its descriptor.
add_blob() {
    local blobs=$work/image/blobs/sha256 digest
    digest=$(tee "$blobs/new" | openssl sha256 -r | cut -c1-64)
    mv "$blobs/new" "$blobs/$digest"
    echo "{\"mediaType\": \"application/vnd.oci.image.$1\", \"digest\": \"sha256:$digest\", \"size\": $(stat -c %s "$blobs/$digest")}"
}

# write_image: writes $work/image, which is $work/base plus a layer with app.py and new random data. Buildah would take a minute.
write_image() {
    local blobs=$work/base/blobs/sha256 manifest added config
    rm -rf "$work/image"
    cp -al "$work/base" "$work/image"
    rm "$work/image/index.json"
    head -c "${layer}M" /dev/urandom > "$work/assets"
    added=$(tar -c -C "$work" --transform 's,^,app/,' app.py assets | add_blob layer.v1.tar)
    manifest=$blobs/$(jq -r '.manifests[0].digest[7:]' "$work/base/index.json")
    config=$(jq "del(.history) | .rootfs.diff_ids += [$added.digest]" "$blobs/$(jq -r '.config.digest[7:]' "$manifest")" | add_blob config.v1+json)
    jq ".config = $config | .layers += [$added]" "$manifest" | add_blob manifest.v1+json |
        jq '{schemaVersion: 2, manifests: [.]}' > "$work/image/index.json"
}

accepts_every_deploy() {
    local number used memory
    laptop buildah build --tag oci:base .
    sed -i 's/build: \./image: web/; s/x-stellar: {health/x-stellar: {update: {min_healthy_time: 1s}, health/' "$work/compose.yaml"
    for number in $(seq "$deploys"); do
        sed -i "s/return \"OK.*/return \"OK $number.\"/" "$work/app.py"
        write_image
        quietly sctl images push ./image --name web --app guestbook
        quietly sctl deploy || { echo "deploy $number failed"; on 1 'df -m /'; return 1; }
        has "OK $number." laptop curl -fsS -m 30 $url/health
        used=$(on 1 'df -m --output=used /' | tr -dc 0-9)
        memory=$(on 1 'grep RssAnon /proc/$(systemctl show -P MainPID stellar)/status' | tr -dc 0-9)
        echo "$used $memory" >> "$samples"
        ((number > 1 && number % 10)) || echo "      deploy $number: disk $used MiB, daemon $memory KiB" >&3
    done
}

answered_every_request() {
    laptop systemctl stop visitor
    laptop grep -q Ada /var/log/visits
    ! laptop grep -vx 'Guests: Ada' /var/log/visits
}

kept_its_processes() {
    system_processes | diff "$SERVERS_DIR/processes" -
    has flood sctl logs flood.main --tail 5
}

# signs NAME: checks that the site can write to its database.
signs() { eventually has "$1" laptop curl -fsS -m 30 $url -d "name=$1"; }

kills_the_app_that_fills_memory_with_files() {
    sctl rm leak
    sctl rm flood
    cat > "$work/greedy.yaml" << 'END'
name: greedy
services:
  main: {image: redis, init: true, restart: always, entrypoint: [sleep, 1d], volumes: ["data:/v"], tmpfs: [/t, "/large:size=2g"]}
volumes: {data: {}}
END
    sctl deploy --file greedy.yaml
    has 'No space left' sctl exec greedy.main -- sh -c 'dd if=/dev/zero of=/t/file bs=1M count=900; rm /t/file'
    sctl exec greedy.main -- dd if=/dev/zero of=/large/file bs=1M count=900 || true
    eventually has 'was killed' sctl events greedy
    signs Grace
}

recovers_from_running_out_of_inodes() {
    eventually sctl exec greedy.main -- true
    sctl exec greedy.main -- sh -c 'i=0; while true > /v/$i; do i=$((i + 1)); done'
    has volume/greedy.data sctl cluster health --disk
    eventually has 'inodes left' sctl alerts list
    sctl rm greedy
    refused 'too full to keep' sctl volumes delete greedy.data
    sctl volumes delete greedy.data --purge --yes
    eventually on 1 '[ $(stat -f -c %d /) -gt 10000 ]'
    sctl deploy --file greedy.yaml
    signs Edsger
}

switches_to_a_current_caddy() {
    scripts/test/pin-caddy.sh "$work/caddy"
    tar -xzf "$work/caddy/caddy.tar.gz" -C "$SERVERS_DIR/server1/root/root" caddy
    on 1 'mv /root/caddy /usr/local/bin/stellar-caddy'
    eventually on 1 'pidof stellar-caddy'
    signs Alan
}

# hold_requests N PROTOCOL COUNT: opens connections from 203.0.113.N, and prints how many of them the server has kept.
hold_requests() {
    "$machines" router ip address add "203.0.113.$1/24" dev internet
    "$machines" router scripts/test/hold-requests.py "203.0.113.$1" 203.0.113.7 "${url#https://}" "$2" "$3"
}

# Without a limit, the larger floods would need more memory than the server has.
keeps_serving_during_connection_floods() {
    local office
    system_processes > "$SERVERS_DIR/processes"
    starts_a_visitor
    # The office connects first, and stays until the floods have ended.
    # shellcheck disable=SC2094 # The floods wait for the office's output.
    {
        eventually grep -q connected "$work/office" >&2
        # This one stays near the limit, and then drops all its connections at once.
        hold_requests 203 h2 100 > /dev/null
        echo "      kept $(hold_requests 201 h2 800) of 800 HTTP/2 connections" >&3
        echo "      kept $(hold_requests 202 http/1.1 8000) of 8000 others" >&3
    } | hold_requests 200 office 300 > "$work/office"
    office=$(tail -n 1 "$work/office")
    [ "$office" = 300 ] || { echo "the office kept $office of its 300 connections"; return 1; }
    laptop systemctl stop visitor
    has 'limiting the clients' on 1 journalctl -u stellar
    system_processes | diff "$SERVERS_DIR/processes" -
    laptop grep -q Ada /var/log/visits
    ! laptop grep -B1 'failed at' /var/log/visits
}

reports_a_proxy_crash() {
    has 431 laptop curl -s --http1.1 -w '%{http_code}' -H "X: $(printf '%040000d' 0)" $url
    on 1 'kill -9 $(pidof caddy stellar-caddy)'
    eventually has 'proxy on server1 crashed' sctl alerts list
    signs Barbara
}

# Clients on the loopback address are never limited, so this one stands for a flood that evades the limits.
serves_only_http1_after_running_out_of_memory() {
    has HTTP/2 laptop curl -fsSi -m 30 $url
    nsenter "--net=/run/netns/${SERVERS_DIR##*/}-server1" scripts/test/hold-requests.py 127.0.0.1 127.0.0.1 "${url#https://}" h2 800
    eventually has 'HTTP/1.1 200' laptop curl -fsSi -m 30 $url
    signs Donald
}

# levels_off COLUMN SLACK: checks that the mean of the last third of the samples exceeds that of the middle third by at most SLACK.
levels_off() {
    awk -v column="$1" -v slack="$2" -v total="$deploys" '
        { third = int((NR - 1) * 3 / total); sum[third] += $column; count[third]++ }
        END {
            before = sum[1] / count[1]; after = sum[2] / count[2]
            print "the mean went from " before " to " after
            exit (after > before + slack)
        }' "$samples"
}

# One version takes twice its layer: packed and unpacked.
disk_use_levels_off() { levels_off 1 $((2 * layer)); }
memory_use_levels_off() { levels_off 2 4096; }

journey() {
    "$machines" shrink 1 1024 "$disk" 3>&-
    steps runs_the_tutorials_app starts_a_visitor starts_a_leak_and_a_log_flood accepts_every_deploy answered_every_request kept_its_processes
    [ "$deploys" -lt 30 ] || steps disk_use_levels_off memory_use_levels_off
    steps kills_the_app_that_fills_memory_with_files recovers_from_running_out_of_inodes
    steps switches_to_a_current_caddy reports_a_proxy_crash
    steps keeps_serving_during_connection_floods serves_only_http1_after_running_out_of_memory
}

start_lab 1
run_journey journey
