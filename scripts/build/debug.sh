#!/usr/bin/env bash
# debug.sh [ARGUMENT...]: builds debug binaries in .build/debug (`make build`). The arguments go to `swift build`.
# To build only some targets, list them in STELLAR_TARGETS.
#
# Every debug build goes through this script, because SwiftPM recompiles everything when a flag changes.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/../.."
scripts/build/swift-version.sh
# Only releases report their commit, so that committing does not cause a rebuild.
unset STELLAR_COMMIT
# lld links twice as fast as the default linker.
swift_build -Xswiftc -use-ld=lld "$@"
