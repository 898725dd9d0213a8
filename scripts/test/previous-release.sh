#!/usr/bin/env bash
# previous-release.sh: builds stellar and sctl of the previous release from Git's history, and prints their directory.
# To use binaries that you already have, set STELLAR_PREVIOUS to their directory.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
[ -z "${STELLAR_PREVIOUS:-}" ] || exec realpath -e "$STELLAR_PREVIOUS"
cd "$(dirname "$0")/../.."
# Version 0.4.0
commit=7b12e0b6542801911f088efb20034d296610e527
directory=$PWD/.build/previous/$commit
if [ ! -x "$directory/bin/sctl" ]; then
    git cat-file -e $commit || { echo "previous-release: this clone lacks $commit; run: git fetch --unshallow" >&2; exit 1; }
    [ -d "$directory" ] || quietly git clone . "$directory"
    quietly git -C "$directory" checkout --detach $commit
    quietly env -u STELLAR_COMMIT "$directory/scripts/build/release.sh" stellar sctl
fi
echo "$directory/bin"
