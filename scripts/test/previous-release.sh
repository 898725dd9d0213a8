#!/usr/bin/env bash
# previous-release.sh: builds the daemon of the previous release, and prints its path. Prints nothing if there is no such tag.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/../.."
tag=$(git describe --tags --abbrev=0 --match 'v*' HEAD^ 2> /dev/null) || exit 0
directory=$PWD/.build/previous/$tag
[ -d "$directory" ] || quietly git clone --branch "$tag" . "$directory"
[ -x "$directory/bin/stellar" ] || quietly env -u STELLAR_COMMIT "$directory/scripts/build/release.sh" stellar
echo "$directory/bin/stellar"
