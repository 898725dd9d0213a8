#!/usr/bin/env bash
# previous-release.sh [BINARIES]: builds stellar and sctl of the previous release from Git's history, and prints their directory.
# Until there is a release, it copies those in BINARIES (default: bin) and gives the daemon another checksum.
# To use binaries that you already have, set STELLAR_PREVIOUS to their directory.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
[ -z "${STELLAR_PREVIOUS:-}" ] || exec realpath -e "$STELLAR_PREVIOUS"
cd "$(dirname "$0")/../.."
# The commit of the previous release; empty until there is one.
commit=''
if [ -z "$commit" ]; then
    directory=$PWD/.build/previous/current
    install -D -t "$directory" "${1:-bin}"/{stellar,sctl}
    # Change a padding byte in the ELF header.
    printf '\1' | dd of="$directory/stellar" bs=1 seek=15 conv=notrunc status=none
    exec echo "$directory"
fi
directory=$PWD/.build/previous/$commit
if [ ! -x "$directory/bin/sctl" ]; then
    git cat-file -e "$commit" || { echo "previous-release: this clone lacks $commit; run: git fetch --unshallow" >&2; exit 1; }
    [ -d "$directory" ] || quietly git clone . "$directory"
    quietly git -C "$directory" checkout --detach "$commit"
    quietly env -u STELLAR_COMMIT "$directory/scripts/build/release.sh" stellar sctl
fi
echo "$directory/bin"
