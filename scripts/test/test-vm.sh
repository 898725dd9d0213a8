#!/usr/bin/env bash
# test-vm.sh [BINARIES]: tests what needs a kernel of its own, on two Debian 13 virtual machines (`make test-vm`): cgroup v2,
# AppArmor, WireGuard, reboots and power cuts. It uses the release binaries in BINARIES (default: bin).
#
# KEEP=1 leaves the machines running for scripts/lab/vm.sh.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/../.."
bin=$(realpath "${1:-bin}")
machines=$PWD/scripts/lab/vm.sh
host=vm
work=$(mktemp -d)
source scripts/test/journey-lib.sh
trap '[ -n "${KEEP:-}" ] || "$machines" down; rm -rf "$work"' EXIT

sctl() { laptop "$bin/sctl" "$@"; }
address() { echo "10.78.0.1$1"; }

# Ubuntu 25.04 and later confine bwrap and wg. Debian ships the first of these profiles, but does not load it.
loads_ubuntus_profiles() {
    local wg='abi <abi/4.0>, include <tunables/global> profile wg /usr/bin/wg flags=(attach_disconnected) {
        include <abstractions/base> include <abstractions/nameservice> capability net_admin, capability net_bind_service,
        network, /usr/bin/wg mr, /etc/wireguard/{,**} r, }'
    for number in 1 2; do
        quietly on $number "apt-get update && apt-get install -y --no-install-recommends apparmor apparmor-profiles bubblewrap \
            wireguard-tools && cd /etc/apparmor.d && cp /usr/share/apparmor/extra-profiles/bwrap-userns-restrict . &&
            echo '$wg' > wg && apparmor_parser --replace bwrap-userns-restrict wg"
    done
    on 1 'touch /root/file && ! bwrap --bind / / --cap-add CAP_CHOWN chown 999 /root/file'
    has 'Permission denied' on 1 'wg genkey > /root/file; ip link add own type wireguard; wg set own private-key /root/file 2>&1;
        ip link delete own'
}

installs() {
    # Emulated machines are too slow for the default timeouts.
    on 1 "echo '{\"ConnectionType\": \"wan\", \"CNITimeout\": \"120s\"}' > /etc/stellar.json"
    has 'Created a cluster on vm1' sctl cluster init root@vm1
}

# Like a cloud's network, the switch drops packets from addresses that it does not know.
joins_through_wireguard() {
    enable_ufw 2
    laptop nft 'add table bridge cloud; add chain bridge cloud check { type filter hook forward priority 0; };
        add rule bridge cloud check ip saddr != 10.78.0.0/24 drop'
    has 'vm2 joined the cluster (overlay wireguard)' sctl node add root@vm2
    has 10.78.0.12: on 1 'wg show wg-stellar0 endpoints'
    has wireguard on 2 'ip -details link show wg-stellar0'
}

confines_containers() {
    has 'stellar-default (enforce)' sctl exec shop.web.0 -- cat /proc/1/attr/current /proc/self/attr/current
    has 'AppArmor confines' on 1 'stellar doctor'
    on 1 '! journalctl _PID=$(systemctl show -P MainPID stellar) | grep -E "cannot drop the|Failed to"'
}

# Only root's capabilities let the sandbox read this directory and give it back its owner.
restores_another_users_files() {
    sctl exec shop.db -- sh -c 'mkdir -m 700 /data/own && echo saved > /data/own/row && chown -R 999 /data/own'
    sctl exec shop.db -- redis-cli save
    sctl volumes export shop.data > "$work/data.tar"
    sctl exec shop.db -- rm -r /data/own
    sctl stop shop.db
    "$machines" run "$bin/sctl" volumes import shop.data < "$work/data.tar"
    sctl start shop.db
    has '999 saved' sctl exec shop.db -- sh -c 'echo $(stat -c %u /data/own) $(cat /data/own/row)'
    serves
}

stops_cleanly_at_a_reboot() {
    local boot
    has before-reboot post 1 before-reboot
    boot=$(on 1 'cat /proc/sys/kernel/random/boot_id')
    on 1 'systemctl reboot' || true
    eventually on 1 "! grep $boot /proc/sys/kernel/random/boot_id"
    eventually has before-reboot post 1 after-reboot
    on 1 '! journalctl --boot -1 | grep -E "timed out|Waiting for process"'
    serves
}

survives_a_power_cut_after_a_pull() {
    local image
    head -c 2000000 /dev/urandom > root/srv/new
    image=$(sctl images list -o json | jq -er 'first(.items[].name | select(contains("/db:")))')
    sed -i '/^  db:/,$s|build: \.|image: '"$image|" compose.yaml
    sctl deploy
    "$machines" cut 2
    "$machines" boot 2
    eventually on 2 'ctr tasks list | grep "shop.web.* RUNNING"'
    serves
    replicas=$(web_replicas 2)
    for replica in $replicas; do
        has "$(md5sum < root/srv/new | cut -c1-32)" sctl exec "$replica" -- md5sum /srv/new
    done
}

survives_a_restart_of_networkd() {
    for number in 1 2; do on $number 'systemctl restart systemd-networkd'; done
    serves
}

"$machines" up
write_project
printf '[storage]\ndriver = "vfs"\ngraphroot = "%s/graph"\nrunroot = "%s/run"\n' "$work" "$work" > "$work/storage.conf"
export STELLAR_BUILDER=buildah BUILDAH_ISOLATION=chroot CONTAINERS_STORAGE_CONF=$work/storage.conf
steps loads_ubuntus_profiles installs joins_through_wireguard deploys_behind_ufw confines_containers \
    restores_another_users_files stops_cleanly_at_a_reboot survives_a_power_cut_after_a_pull survives_a_restart_of_networkd
