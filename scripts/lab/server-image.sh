#!/usr/bin/env bash
# server-image.sh SUITE DIRECTORY [OPTION...]: builds the root filesystem of a bare Debian server, for servers.sh and vm.sh.
# The options go to mmdebstrap.
#
# The server has systemd and sshd. It accepts the key in /etc/ssh/laptop.pub for root, alice (sudo password: secret) and bob (no
# sudo). Its apt needs no internet: /srv/packages has Stellar's dependencies, and the packages in MORE_PACKAGES.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"

if [ "$1" != --hook ]; then
    mirror=$(debian_mirror) || { echo "server-image: apt's sources have no Debian mirror" >&2; exit 1; }
    [ ! -e "$2" ] || { echo "server-image: $2 already exists" >&2; exit 1; }
    bootstrap() {
        rm -rf --one-file-system "$2"
        SERVER_IMAGE=$(realpath "$0") unshare --mount mmdebstrap --mode=root --variant=apt --dpkgopt=force-unsafe-io \
            --include=dbus,iproute2,login,mount,openssh-server,passwd,procps,sudo,systemd-sysv \
            --customize-hook='"$SERVER_IMAGE" --hook "$1"' "${@:3}" "$1" "$2" "$mirror"
    }
    quietly retry bootstrap "$@"
    exit
fi

root=$2
# shellcheck disable=SC2206 # The package names are separate words.
packages=(apparmor caddy ca-certificates containerd containernetworking-plugins curl iptables iputils-ping nftables libcurl4 libnghttp2-14
    libsqlite3-0 libyaml-0-2 bubblewrap openssh-client pigz restic rsync runc tini tzdata ufw wireguard-tools zstd ${MORE_PACKAGES:-})
mkdir -p "$root/srv/packages/partial" "$root/var/log/journal"
APT_CONFIG=$MMDEBSTRAP_APT_CONFIG apt-get install --yes --download-only --no-install-recommends \
    -o "Dir::Cache::archives=$root/srv/packages" -o APT::Sandbox::User=root "${packages[@]}"
(cd "$root/srv/packages" && apt-ftparchive packages . > Packages)
rm -rf "$root"/etc/apt/sources.list.d/* "$root/etc/hostname"
echo 'deb [trusted=yes] file:/srv/packages ./' > "$root/etc/apt/sources.list"
for user in alice bob; do chroot "$root" useradd --create-home --password '*' $user; done
chroot "$root" usermod --groups sudo --password "$(openssl passwd -6 secret)" alice
echo 'AuthorizedKeysFile /etc/ssh/laptop.pub' > "$root/etc/ssh/sshd_config.d/laptop.conf"
chroot "$root" systemctl mask apt-daily.timer apt-daily-upgrade.timer e2scrub_reap.service
