#!/usr/bin/env bash
# typecheck.sh: type-checks the fuzz targets against $STELLAR_BUILD (.build/debug), which is much faster than building them.
set -euo pipefail
source "$(dirname "$0")/../scripts/lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/.."

mapfile -t maps < <(module_map_flags)
modules=$(mktemp -d)
trap 'rm -rf "$modules"' EXIT
printf 'module CFuzzer { umbrella "%s" export * }\n' "$PWD/Fuzz/Sources/CFuzzer/include" > "$modules/module.modulemap"
swiftc -typecheck -wmo -swift-version 6 -warnings-as-errors -I "$STELLAR_BUILD/Modules" -package-name stellar-fuzz -parse-as-library \
    "${maps[@]}" -Xcc "-fmodule-map-file=$modules/module.modulemap" -module-name StellarFuzz Fuzz/Sources/StellarFuzz/*.swift
