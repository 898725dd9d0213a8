#!/usr/bin/env bash
# vm.sh COMMAND: runs two Debian 13 virtual machines without Stellar, for test-vm.sh and for trying the installer by hand.
#
#   up               builds the disk image if necessary, and boots vm1 (10.78.0.11) and vm2 (10.78.0.12) from fresh disks
#   run COMMAND...   runs a command on a "laptop" (10.78.0.1) that reaches the machines, such as: ssh root@vm1
#   cut N, boot N    cuts the power to machine N, or turns it on again and waits for ssh
#   down             removes the machines and their network, but keeps the disk image
#
# Both machines accept the laptop's SSH key for root, alice (sudo password: secret) and bob (no sudo). They have no internet:
# apt installs from a directory in the image. VM_DIR holds the files (/var/tmp/stellar-vm), and VM_ACCEL overrides QEMU's
# accelerator (kvm if the processor supports it, otherwise tcg).
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"

dir=${VM_DIR:-/var/tmp/stellar-vm}
network=$(basename "$dir")
in_network=(nsenter "--net=/run/netns/$network")

fail() { echo "vm: $*" >&2; exit 1; }

# Runs as mmdebstrap's hook, with the new system in the directory $1.
customize() {
    local root=$1 user number
    local available=(apparmor caddy ca-certificates containerd containernetworking-plugins docker-cli docker.io iptables
        iputils-ping libcurl4t64 libnghttp2-14 libsqlite3-0 libyaml-0-2 rsync runc tini tzdata ufw wireguard-tools zstd)
    mkdir -p "$root/srv/packages/partial"
    APT_CONFIG=$MMDEBSTRAP_APT_CONFIG apt-get install --yes --download-only --no-install-recommends \
        -o "Dir::Cache::archives=$root/srv/packages" -o APT::Sandbox::User=root "${available[@]}"
    (cd "$root/srv/packages" && apt-ftparchive packages . > Packages)
    rm -rf "$root"/etc/apt/sources.list.d/* "$root/etc/hostname"
    echo 'deb [trusted=yes] file:/srv/packages ./' > "$root/etc/apt/sources.list"
    echo '/dev/vda / ext4 defaults 0 1' > "$root/etc/fstab"
    for number in 1 2; do
        printf '[Match]\nMACAddress=52:54:00:00:00:1%s\n[Network]\nAddress=10.78.0.1%s/24\nGateway=10.78.0.1\n' \
            $number $number > "$root/etc/systemd/network/vm$number.network"
    done
    printf '127.0.0.1 localhost\n127.0.1.1 vm1 vm2\n' > "$root/etc/hosts"
    echo 'nameserver 10.78.0.1' > "$root/etc/resolv.conf"
    for user in alice bob; do chroot "$root" useradd --create-home --password '*' $user; done
    chroot "$root" usermod --groups sudo --password "$(openssl passwd -6 secret)" alice
    install -m 644 "$VM_KEY" "$root/etc/ssh/laptop.pub"
    echo 'AuthorizedKeysFile /etc/ssh/laptop.pub' > "$root/etc/ssh/sshd_config.d/laptop.conf"
    chroot "$root" systemctl enable systemd-networkd
    chroot "$root" systemctl mask apt-daily.timer apt-daily-upgrade.timer e2scrub_reap.service
    mkdir -p "$root/var/log/journal"
}

build_image() {
    [ ! -e "$dir/base.img" ] || return 0
    echo "vm: building the disk image, which takes a few minutes"
    rm -rf "$dir/root"
    mkdir -p "$dir"
    [ -e "$dir/key" ] || ssh-keygen -q -t ed25519 -N '' -f "$dir/key"
    local mirror
    mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Origin: Debian' 'Label: Debian' | head -n 1)
    VM_KEY=$dir/key.pub quietly unshare --mount mmdebstrap --mode=root --variant=minbase --dpkgopt=force-unsafe-io \
        --include=apparmor,dbus,iproute2,linux-image-cloud-amd64,openssh-server,procps,sudo,systemd-sysv,udev \
        --customize-hook="$(realpath "$0") customize \"\$1\"" trixie "$dir/root" "$mirror"
    rm -f "$dir/root/etc/dpkg/dpkg.cfg.d/99mmdebstrap"
    cp "$dir"/root/boot/vmlinuz-* "$dir/kernel"
    cp "$dir"/root/boot/initrd.img-* "$dir/initrd"
    mke2fs -q -F -t ext4 -d "$dir/root" "$dir/base.new" 8G
    rm -rf "$dir/root"
    mv "$dir/base.new" "$dir/base.img"
}

create_laptop() {
    ip netns add "$network"
    "${in_network[@]}" ip -batch - << END
link set lo up
link add switch type bridge
address add 10.78.0.1/24 dev switch
link set switch up
tuntap add vm1 mode tap
tuntap add vm2 mode tap
link set vm1 master switch up
link set vm2 master switch up
END
    mkdir -p "$dir/laptop/bin"
    cat > "$dir/laptop/ssh_config" << END
Host vm1
    HostName 10.78.0.11
Host vm2
    HostName 10.78.0.12
Host *
    IdentityFile $dir/key
    StrictHostKeyChecking no
    UserKnownHostsFile /dev/null
    LogLevel error
END
    # ssh ignores HOME when it looks for its configuration.
    printf '#!/bin/sh\nexec /usr/bin/ssh -F %s "$@"\n' "$dir/laptop/ssh_config" > "$dir/laptop/bin/ssh"
    chmod +x "$dir/laptop/bin/ssh"
}

run() { "${in_network[@]}" env -u XDG_CONFIG_HOME HOME="$dir/laptop" PATH="$dir/laptop/bin:$PATH" "$@"; }

power_on() {
    local accel=tcg cpu=qemu64
    ! grep -qwE 'vmx|svm' /proc/cpuinfo || [ ! -w /dev/kvm ] || accel=kvm
    accel=${VM_ACCEL:-$accel}
    [ "$accel" != kvm ] || cpu=host
    [ -e "$dir/vm$1.disk" ] || qemu-img create -q -f qcow2 -F raw -b base.img "$dir/vm$1.disk"
    "${in_network[@]}" qemu-system-x86_64 -accel "$accel" -cpu $cpu -m 2G -nodefaults -display none -daemonize \
        -pidfile "$dir/vm$1.pid" -serial "file:$dir/vm$1.console" -kernel "$dir/kernel" -initrd "$dir/initrd" \
        -append "root=/dev/vda rw console=ttyS0 quiet mitigations=off systemd.hostname=vm$1" \
        -drive "file=$dir/vm$1.disk,if=virtio" -device virtio-rng-pci \
        -netdev "tap,id=net,ifname=vm$1,script=no,downscript=no" \
        -device "virtio-net-pci,netdev=net,mac=52:54:00:00:00:1$1,romfile="
}

wait_for_ssh() {
    local end=$((SECONDS + 600))
    until run ssh -n -o ConnectTimeout=10 "root@vm$1" true 2> /dev/null; do
        [ $SECONDS -lt $end ] || fail "vm$1 did not boot; see $dir/vm$1.console"
        sleep 1
    done
}

cut_power() {
    local pid
    pid=$(cat "$dir/vm$1.pid" 2> /dev/null) || return 0
    if grep -qaF "$dir/vm$1.pid" "/proc/$pid/cmdline" 2> /dev/null; then
        kill -KILL "$pid"
        while [ -e "/proc/$pid/fd/0" ]; do sleep 0.1; done
        sleep 1
    fi
    rm -f "$dir/vm$1.pid"
}

down() {
    cut_power 1
    cut_power 2
    rm -rf "$dir"/vm?.disk "$dir/laptop"
    [ ! -e "/run/netns/$network" ] || ip netns delete "$network"
}

[ "$(id -u)" = 0 ] || fail "needs root for network namespaces"
command=${1:-}
shift || true
case $command in
    up)
        "$(dirname "$0")/packages.sh" vm
        down
        build_image
        create_laptop
        for number in 1 2; do power_on $number; done
        for number in 1 2; do wait_for_ssh $number; done
        ;;
    run) run "$@" ;;
    cut) cut_power "$1" ;;
    boot) power_on "$1" && wait_for_ssh "$1" ;;
    down) down ;;
    customize) customize "$1" ;;
    *) fail "unknown command '$command'; see scripts/vm.sh --help" ;;
esac
