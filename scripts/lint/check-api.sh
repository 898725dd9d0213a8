#!/usr/bin/env bash
# check-api.sh [ARGUMENT...]: fails if the public API of a library has changed incompatibly since the previous release
# (`make check-api`). It builds both versions. The arguments go to `swift package diagnose-api-breaking-changes`.
# To accept a break, copy its message ("API breakage: ...") to a line of scripts/lint/allowed-api-breaks.txt.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/../.."

commit=$(scripts/test/previous-release.sh --commit)
allowed=scripts/lint/allowed-api-breaks.txt
[ ! -f $allowed ] || set -- --breakage-allowlist-path "$PWD/$allowed" "$@"
echo "check-api: comparing with $commit"
PATH=$(swiftc -print-target-info | sed -n 's/.*"runtimeResourcePath": "\(.*\)".*/\1/p')/../../bin:$PATH
export SWIFT_API_DIGESTER=$PWD/scripts/lint/public-api-digester.py
# This build has other flags than the debug build, so it gets its own directory.
swift package --scratch-path .build/api diagnose-api-breaking-changes "$commit" "$@"
