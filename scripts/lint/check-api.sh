#!/usr/bin/env bash
# check-api.sh [ARGUMENT...]: fails if the public API of a library has changed incompatibly since the latest release tag
# (`make check-api`). It builds both versions. The arguments go to `swift package diagnose-api-breaking-changes`.
# To accept a break, copy its message ("API breakage: ...") to a line of scripts/lint/allowed-api-breaks.txt.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/../.."

tags=$(git tag --list 'v[0-9]*' --merged HEAD)
if [ -z "$tags" ]; then
    if [ "$(git rev-parse --is-shallow-repository)" = true ]; then
        echo "check-api: a shallow clone may lack the release tags; run: git fetch --unshallow --tags" >&2
        exit 1
    fi
    echo "check-api: there is no release tag yet, so there is no API to compare with"
    exit 0
fi
tag=$(git describe --tags --abbrev=0 --match 'v[0-9]*')
allowed=scripts/lint/allowed-api-breaks.txt
[ ! -f $allowed ] || set -- --breakage-allowlist-path "$PWD/$allowed" "$@"
echo "check-api: comparing with $tag"
PATH=$(swiftc -print-target-info | sed -n 's/.*"runtimeResourcePath": "\(.*\)".*/\1/p')/../../bin:$PATH
export SWIFT_API_DIGESTER=$PWD/scripts/lint/public-api-digester.py
# This build has other flags than the debug build, so it gets its own directory.
swift package --scratch-path .build/api diagnose-api-breaking-changes "$tag" "$@"
