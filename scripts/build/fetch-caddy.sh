#!/usr/bin/env bash
# fetch-caddy.sh PINS CPU DIRECTORY: downloads and verifies a Caddy for amd64 or arm64, and writes `caddy` and `LICENSE` to DIRECTORY.
# PINS is Packaging/caddy.pins, or a file in its format. To work offline, use a copy of it with file:// URLs.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"

fail() { echo "fetch-caddy: $*" >&2; exit 1; }

[ $# = 3 ] || fail "expected three arguments; see --help"
read -r _ checksum url < <(grep "^$2 " "$1") || fail "$1 lists no Caddy for $2"
archive=$(mktemp)
trap 'rm -f "$archive"' EXIT
curl -fsSL --connect-timeout 30 --retry 2 --retry-all-errors --output "$archive" --url "$url" ||
    fail "cannot download $url; check the network, or set STELLAR_CADDY_PINS to a copy of $1 with other URLs"
[ "$(sha256sum < "$archive")" = "$checksum  -" ] || fail "$url does not match its checksum in $1, so it is incomplete or was altered"
mkdir -p "$3"
tar -xzof "$archive" -C "$3" caddy LICENSE
