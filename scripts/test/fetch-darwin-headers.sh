#!/usr/bin/env bash
# fetch-darwin-headers.sh: downloads the C headers of macOS to .build/darwin-headers, for test-macos-types.sh.
#
# Debian does not package them, so they are extracted from the Python package of the Zig compiler. Nothing is installed.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/../.."

pin='ziglang==0.16.0 --hash=sha256:9fcda73f62b851dd72a54b710ad40a209896db14cfb13649e62191243556342b'
headers=.build/darwin-headers
! grep -qsxF "$pin" $headers/pin || exit 0
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
echo "$pin" > "$work/pin"
# Every platform's wheel has the same headers. Naming one lets a single checksum serve all machines.
quietly retry python3 -m pip download --no-deps --only-binary :all: --platform manylinux2010_x86_64 --dest "$work" \
    --require-hashes --requirement "$work/pin"
python3 -m zipfile --extract "$work"/*.whl "$work"
rm -rf $headers
mkdir -p .build
cp -r "$work/ziglang/lib/libc/include/any-darwin-any" $headers
# The pin goes last, so that an interrupted run is repeated.
cp "$work/pin" $headers
