#!/usr/bin/env bash
# vm.sh COMMAND: runs two Debian 13 virtual machines without Stellar, for test-vm.sh and for trying the installer by hand.
#
#   up               builds the disk image if necessary, and boots vm1 (10.78.0.11) and vm2 (10.78.0.12) from fresh disks
#   run COMMAND...   runs a command on a "laptop" (10.78.0.1) that reaches the machines, such as: ssh root@vm1
#   cut N, boot N    cuts the power to machine N, or turns it on again and waits for ssh
#   down             removes the machines and their network, but keeps the disk image
#
# See `server-image.sh --help` for the users and packages. VM_DIR holds the files (/var/tmp/stellar-vm), and VM_ACCEL overrides
# QEMU's accelerator (kvm if the processor supports it, otherwise tcg).
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"

dir=${VM_DIR:-/var/tmp/stellar-vm}
network=$(basename "$dir")
in_network=(nsenter "--net=/run/netns/$network")

fail() { echo "vm: $*" >&2; exit 1; }

# Adds the disk, network and SSH settings to the new system in the directory $1.
customize() {
    local root=$1 number
    echo '/dev/vda / ext4 defaults 0 1' > "$root/etc/fstab"
    for number in 1 2; do
        printf '[Match]\nMACAddress=52:54:00:00:00:1%s\n[Network]\nAddress=10.78.0.1%s/24\nGateway=10.78.0.1\n' \
            $number $number > "$root/etc/systemd/network/vm$number.network"
    done
    printf '127.0.0.1 localhost\n127.0.1.1 vm1 vm2\n' > "$root/etc/hosts"
    echo 'nameserver 10.78.0.1' > "$root/etc/resolv.conf"
    install -m 644 "$dir/key.pub" "$root/etc/ssh/laptop.pub"
    quietly chroot "$root" systemctl enable systemd-networkd
}

build_image() {
    [ ! -e "$dir/base.img" ] || return 0
    echo "vm: building the disk image, which takes a few minutes"
    rm -rf "$dir/root"
    mkdir -p "$dir"
    [ -e "$dir/key" ] || ssh-keygen -q -t ed25519 -N '' -f "$dir/key"
    MORE_PACKAGES=apparmor-profiles "$(dirname "$0")/server-image.sh" trixie "$dir/root" \
        --variant=minbase --include=apparmor,linux-image-cloud-amd64,udev
    customize "$dir/root"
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
    # With address randomization, the emulator would translate a program again each time it starts, at a third of the speed.
    "${in_network[@]}" qemu-system-x86_64 -accel "$accel" -cpu $cpu -m 2G -nodefaults -display none -daemonize \
        -pidfile "$dir/vm$1.pid" -serial "file:$dir/vm$1.console" -kernel "$dir/kernel" -initrd "$dir/initrd" \
        -append "root=/dev/vda rw console=ttyS0 quiet mitigations=off norandmaps systemd.hostname=vm$1" \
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
        "$(dirname "$0")/../build/packages.sh" vm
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
    *) fail "unknown command '$command'; see scripts/lab/vm.sh --help" ;;
esac
