#!/usr/bin/env bash
# debug.sh [ARGUMENT...]: builds debug binaries in .build/debug (`make build`). The arguments go to `swift build`.
# To build only some targets, list them in STELLAR_TARGETS. To use another directory than .build, set BUILD_DIRECTORY.
#
# Every debug build goes through this script, because SwiftPM recompiles everything when a flag changes.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/../.."
scripts/build/swift-version.sh
# lld links twice as fast as the default linker. SwiftPM needs an index to find tests, but not one of the system modules.
swift_build "${BUILD_DIRECTORY:-.build}" -Xswiftc -use-ld=lld -Xswiftc -index-ignore-system-modules "$@"
