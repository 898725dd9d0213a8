#!/usr/bin/env bash
# earlier-release.sh: builds the programs of the last version without secured clusters, from this repository's history, and prints
# their folder. With that in STELLAR_EARLIER_PROGRAMS, the test of `cluster secure` begins with an upgrade from them.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/.."
commit=59e59aca
folder=$PWD/.build-earlier/$commit
if [ ! -d "$folder" ]; then
    git cat-file -e "$commit" || { echo "earlier-release: needs a clone with the commit $commit; run: git fetch --unshallow" >&2; exit 1; }
    mkdir -p "$folder.new"
    git archive "$commit" | tar -x -C "$folder.new"
    mv "$folder.new" "$folder"
fi
for product in stellar stellar-log stellar-cni-ipam; do
    swift build "${lean_build[@]}" --package-path "$folder" --product "$product" >&2
done
echo "$folder/.build/debug"
