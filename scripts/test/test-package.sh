#!/usr/bin/env bash
# test-package.sh [BINARIES]: packages the binaries in BINARIES (default: bin), checks the package with lintian, and
# installs and removes it in a copy-on-write view of this machine.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/../.."
bin=${1:-bin}
if [ "${2:-}" != --inside ]; then
    scripts/test/pin-caddy.sh .build/test-caddy
    exec unshare --mount --propagation private "$0" "$bin" --inside
fi
pins=.build/test-caddy/caddy.pins

work=$(mktemp -d)
trap 'umount --lazy "$work"; rmdir "$work"' EXIT
mount -t tmpfs tmpfs "$work"
mkdir "$work"/{changes,scratch,root}
failures=0

STELLAR_CADDY_PINS=$pins scripts/build/package.sh "$bin" "$work/dist" > /dev/null
deb=$(echo "$work"/dist/*.deb)

mount -t overlay overlay -o "lowerdir=/,upperdir=$work/changes,workdir=$work/scratch" "$work/root"
mount --rbind /dev "$work/root/dev"
mount --rbind /proc "$work/root/proc"
mount -t tmpfs tmpfs "$work/root/run"
cp "$deb" "$work/root/run/stellar.deb"
inside() { unshare --net chroot "$work/root" env PATH=/usr/sbin:/usr/bin:/sbin:/bin sh -ec "$1"; }
inside 'rm -rf /var/lib/stellar /etc/stellar.json /etc/systemd/system/*/stellar.service'

check "passes lintian" lintian --fail-on error,warning "$deb"
check "has a tarball with a checksum for the binary" \
    sh -c "tar -xzf $work/dist/stellar-*.tar.gz -C $work && cd $work/stellar-*/bin && sha256sum --check stellar.sha256"
check "installs" inside 'dpkg --install /run/stellar.deb'
check "has Caddy and its licence" inside 'stellar-caddy version; dpkg --listfiles stellar | grep LICENSE-Caddy'
check "has the licence of SwiftNIO's HTTP parser" sh -c "grep -q 'Copyright.*Indutny' $work/stellar-*/share/doc/stellar/copyright"
sed -E 's/ [0-9a-f]{8}/ 00000000/' $pins > "$work/wrong.pins"
check "refuses a Caddy with another checksum" \
    refused 'does not match its checksum' env STELLAR_CADDY_PINS="$work/wrong.pins" scripts/build/package.sh "$bin" "$work/wrong"
check "creates the admin group" inside 'getent group stellar'
commit=$(scripts/build/commit.sh)
[ -z "$commit" ] || check "reports its commit" has "($commit)" inside 'stellar --version'
check "has a valid unit and configuration" \
    inside 'systemd-analyze verify stellar.service; stellar health | grep "the daemon is not running"'
check "documents subcommands" inside 'zgrep -q "SCTL NODE ADD" /usr/share/man/man1/sctl.1.gz'
check "does not create a cluster" inside '! systemctl is-enabled stellar && [ ! -e /var/lib/stellar ]'
inside 'mkdir -p /var/lib/stellar/volumes; echo rows > /var/lib/stellar/volumes/db'
check "keeps the data when it is purged" \
    inside 'dpkg --purge stellar; [ ! -e /usr/bin/stellar ]; grep rows /var/lib/stellar/volumes/db'
[ $failures = 0 ]
