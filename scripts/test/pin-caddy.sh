#!/usr/bin/env bash
# pin-caddy.sh DIRECTORY: writes DIRECTORY/caddy.pins, with which tests can make a release without access to Caddy's downloads.
# It pins the Caddy of Debian testing (newest-programs.sh), or the installed one if that cannot be downloaded.
# If STELLAR_CADDY_PINS is set, it copies that file instead.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
mkdir -p "${1:?name a directory}"
target=$(realpath "$1")
cd "$(dirname "$0")/../.."
[ -z "${STELLAR_CADDY_PINS:-}" ] || exec cp "$STELLAR_CADDY_PINS" "$target/caddy.pins"

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cached=(.build/newest/packages/caddy_*.deb)
if [ -e "${cached[0]}" ]; then
    dpkg-deb --extract "${cached[0]}" "$work"
elif ! quietly scripts/test/newest-programs.sh "$work"; then
    install -D -t "$work/usr/bin" "$(command -v caddy)"
fi
cp /usr/share/common-licenses/Apache-2.0 "$work/usr/bin/LICENSE"
tar -c -C "$work/usr/bin" caddy LICENSE | gzip -1 > "$target/caddy.tar.gz"
checksum=$(sha256sum < "$target/caddy.tar.gz" | cut -d' ' -f1)
echo "$(dpkg --print-architecture) $checksum file://$target/caddy.tar.gz" > "$target/caddy.pins"
