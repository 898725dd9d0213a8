#!/usr/bin/env bash
# examples.sh [PROGRAM]: builds the package in Examples/Embedding, and copies its programs to .build-examples. Needs root.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/../.."

# Reusing the compiled libraries of the debug build saves several minutes. That works only at the same path, and two packages
# cannot share a build directory, so a private mount namespace puts a copy there.
mkdir -p .build .build-examples/scratch
trap 'rm -rf .build-examples/scratch' EXIT
find .build -mindepth 1 -maxdepth 1 ! -name servers ! -name docs -exec cp -a -t .build-examples/scratch {} +
unshare --mount sh -c 'mount --bind .build-examples/scratch .build && exec "$@"' - \
    scripts/build/debug.sh --package-path Examples/Embedding --scratch-path "$PWD/.build" --disable-build-manifest-caching ${1:+--product "$1"}
for program in ${1:-$(ls Examples/Embedding/Sources)}; do mv ".build-examples/scratch/debug/$program" .build-examples; done
