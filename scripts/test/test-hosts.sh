#!/usr/bin/env bash
# test-hosts.sh SCTL BINARIES HOST [HOST]: installs Stellar over SSH on machines that you provide, and tests a deploy, a backup,
# a restore and a delta push. With a second host, it also tests a WireGuard tunnel. It runs on Linux and macOS.
#
# Use only machines that you can throw away. Stellar stays installed, and the script replaces its daemon and backup settings.
# You can repeat a run with one host. A run with two needs new machines.
#
#   SCTL       the client, such as bin/sctl
#   BINARIES   a directory with stellar and a statically linked busybox, both for the hosts' CPU
#   HOST       [USER@]HOST, or a host from your SSH config. The user is root, or needs no password for sudo. Port 80 must be open.
#
# WHOLE_LAYERS=1 accepts a push without a delta, for a machine whose rsync cannot send one.
# .github/workflows/hosts.yml runs this script on Ubuntu and macOS, and test-hosts-in-lab.sh runs it on lab servers.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
[ $# = 3 ] || [ $# = 4 ] || { echo "test-hosts: expected three or four arguments; see --help" >&2; exit 2; }
source "$(dirname "$0")/journey-lib.sh"
client=$1
bin=$2
hosts=("${@:3}")
logged_servers=$(seq ${#hosts[@]})
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
umask 022
# A failed run leaves its app and backups behind, so each run has its own name.
app=hosts-$(date +%s)
# The size of the image's random file, which compression cannot shrink.
file_bytes=8000000

# This leaves the user's own contexts alone.
sctl() { env -u STELLAR_ADDR -u STELLAR_CONTEXT HOME="$work" XDG_CONFIG_HOME="$work/config" "$client" "$@" < /dev/null; }

# on N COMMAND: runs a shell command as root on host N.
on() { ssh -o BatchMode=yes -o ConnectTimeout=10 "${hosts[$1 - 1]}" 'if [ "$(id -u)" = 0 ]; then sh; else sudo -n sh; fi' <<< "$2"; }

# request N PATH [OPTION...]: calls the app through the proxy of host N.
request() {
    local address
    address=$(ssh -G "${hosts[$1 - 1]}" < /dev/null 2> /dev/null | awk '$1 == "hostname" {print $2}')
    curl -fsS --noproxy '*' -m 60 --connect-to "::$address:" "http://$app.example.com$2" "${@:3}"
}
add_note() { request "$1" /cgi-bin/notes -d "$2"; }
has_notes() { diff <(printf '%s\n' "${@:2}") <(request "$1" /cgi-bin/notes); }
serves_file() { request "$1" /file | cmp - "$work/root/srv/file"; }

# Like PostgreSQL's image, the app starts as root, and gives its volume to a user that is the only one who may read it.
write_app() {
    mkdir -p "$work"/root/{bin,srv/cgi-bin} "$work/image"
    install "$bin/busybox" "$work/root/bin"
    ln -s busybox "$work/root/bin/sh"
    head -c $file_bytes /dev/urandom > "$work/root/srv/file"
    cat > "$work/root/srv/cgi-bin/notes" << 'END'
#!/bin/sh
umask 077
[ "$REQUEST_METHOD" != POST ] || echo "$(busybox head -c "$CONTENT_LENGTH")" >> /data/notes
echo
busybox cat /data/notes
END
    chmod +x "$work/root/srv/cgi-bin/notes"
    cat > "$work/compose.yaml" << END
name: $app
services:
  web:
    image: $app:\${TAG}
    command: [sh, -c, "busybox chown 999:999 /data && busybox chmod 700 /data && exec busybox httpd -f -p 8080 -u 999:999 -h /srv"]
    stop_grace_period: 1s
    volumes: ["data:/data"]
    x-ports: ["$app.example.com:8080/http"]
volumes: {data: {}}
END
}

# push_image TAG: pushes $work/root, and prints the result as JSON. Hosted Macs have no builder, so this writes the files of
# `docker save` itself.
push_image() {
    local digest
    COPYFILE_DISABLE=1 tar --format ustar -C "$work/root" -cf "$work/image/layer.tar" bin srv
    digest=$(openssl dgst -sha256 < "$work/image/layer.tar" | awk '{print $NF}')
    jq -n --arg cpu "$(on 1 'dpkg --print-architecture')" --arg layer "sha256:$digest" \
        '{os: "linux", architecture: $cpu, config: {Env: ["PATH=/bin"]}, rootfs: {type: "layers", diff_ids: [$layer]}}' \
        > "$work/image/config.json"
    echo '[{"Config": "config.json", "Layers": ["layer.tar"]}]' > "$work/image/manifest.json"
    sctl images push "$work/image" --name "$app:$1" -o json
}
deploy() { TAG=$1 sctl deploy -f "$work/compose.yaml"; }

# The upgrade replaces the daemon of an earlier run, which `cluster init` keeps.
creates_a_cluster() {
    sctl cluster init "${hosts[0]}" --binary "$bin/stellar"
    sctl cluster upgrade --binary "$bin/stellar"
}

deploys_an_app() {
    write_app
    push_image 1
    deploy 1
    eventually serves_file 1
    add_note 1 first
    has_notes 1 first
}

restores_a_backup() {
    sctl backups setup "/srv/stellar-backups/$app"
    sctl backups run
    add_note 1 not-in-the-backup
    has_notes 1 first not-in-the-backup
    sctl backups restore "$app" --yes
    eventually has_notes 1 first
    # The app sets the owner of the directory, but only the restore can have set that of the file.
    has '999:999 600' sctl exec "$app.web" -- busybox stat -c '%u:%g %a' /data/notes
    # A second node could not reach this directory.
    sctl backups setup off
}

pushes_a_changed_image() {
    echo changed >> "$work/root/srv/file"
    push_image 2 | tee "$work/push.json"
    [ -n "${WHOLE_LAYERS:-}" ] || jq -e ".transferred > 0 and .transferred < $file_bytes / 10" "$work/push.json"
    deploy 2
    eventually serves_file 1
    has_notes 1 first
}

tunnel_bytes() { on 1 'wg show wg-stellar0 transfer' | awk '{sent += $3} END {print sent + 0}'; }

# The volume keeps the app on the first host, so the second host's proxy has to use the tunnel.
serves_through_a_tunnel() {
    local before
    sctl node add "${hosts[1]}" --binary "$bin/stellar" --yes
    eventually has_notes 2 first
    before=$(tunnel_bytes)
    eventually serves_file 2
    [ $(($(tunnel_bytes) - before)) -gt $file_bytes ] || { echo "the file did not pass through wg-stellar0"; return 1; }
}

removes_the_app() {
    sctl rm "$app"
    eventually sctl volumes delete "$app.data" --purge --yes
    on 1 "rm -r /srv/stellar-backups/$app"
}

steps creates_a_cluster deploys_an_app restores_a_backup pushes_a_changed_image
[ ${#hosts[@]} = 1 ] || steps serves_through_a_tunnel
steps removes_the_app never_crashed
