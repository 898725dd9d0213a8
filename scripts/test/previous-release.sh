#!/usr/bin/env bash
# previous-release.sh [--commit]: builds stellar and sctl of the previous release from Git's history, and prints their directory.
# To use binaries that you already have, set STELLAR_PREVIOUS to their directory. With --commit, it only prints the release's commit.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
[ -z "${STELLAR_PREVIOUS:-}" ] || [ "${1:-}" = --commit ] || exec realpath -e "$STELLAR_PREVIOUS"
cd "$(dirname "$0")/../.."
# Version 0.6.0, the baseline of test-upgrade.sh and check-api.sh.
commit=e15e7178b59ed944c1f0dac9ab31edfc43307945
git cat-file -e "$commit" || { echo "previous-release: this clone lacks $commit; run: git fetch --unshallow" >&2; exit 1; }
[ "${1:-}" != --commit ] || exec echo "$commit"
directory=$PWD/.build/previous/$commit
if [ ! -x "$directory/bin/sctl" ]; then
    [ -d "$directory" ] || quietly git clone . "$directory"
    quietly git -C "$directory" checkout --detach "$commit"
    quietly env -u STELLAR_COMMIT "$directory/scripts/build/release.sh" stellar sctl
fi
echo "$directory/bin"
