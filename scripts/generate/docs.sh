#!/usr/bin/env bash
# docs.sh: builds the documentation of StellarCore and StellarAPI into .build/docs. Warnings, such as broken links, are errors.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/../.."

out=.build/docs
rm -rf "$out"
mkdir -p "$out/symbols"

# StellarCore has no dependencies, so it can be compiled directly, without fetching any packages.
mapfile -t sources < <(find Sources/StellarCore -name '*.swift' | sort)
swiftc -emit-module -o "$out/StellarCore.swiftmodule" -module-name StellarCore -package-name stellar \
    -parse-as-library -swift-version 6 -enable-upcoming-feature ExistentialAny \
    -enable-upcoming-feature InternalImportsByDefault -enable-upcoming-feature MemberImportVisibility \
    -emit-symbol-graph -emit-symbol-graph-dir "$out/symbols" "${sources[@]}"

# Look for docc in the toolchain's bin directory first.
docc=$(dirname "$(swiftc -print-target-info | sed -n 's/.*"runtimeResourcePath": "\(.*\)".*/\1/p')")/../bin/docc
[ -x "$docc" ] || docc=docc
"$docc" convert Sources/StellarCore/StellarCore.docc --warnings-as-errors \
    --fallback-display-name StellarCore --fallback-bundle-identifier io.stellar.StellarCore \
    --additional-symbol-graph-dir "$out/symbols" --output-path "$out/StellarCore.doccarchive"
echo "documentation: $out/StellarCore.doccarchive"

# StellarAPI has dependencies, so use the modules from the debug build.
[ -e .build/debug/Modules/StellarAPI.swiftmodule ] || quietly scripts/build/debug.sh --target StellarAPI
mapfile -t maps < <(module_map_flags)
mkdir -p "$out/api"
target=$(swiftc -print-target-info | sed -n 's/.*"triple": "\(.*\)".*/\1/p' | head -n 1)
extract=$(dirname "$docc")/swift-symbolgraph-extract
[ -x "$extract" ] || extract=swift-symbolgraph-extract
"$extract" -module-name StellarAPI -I .build/debug/Modules -target "$target" \
    -minimum-access-level public -skip-synthesized-members -output-dir "$out/api" "${maps[@]}"
"$docc" convert Sources/Internal/StellarAPI/StellarAPI.docc --warnings-as-errors \
    --fallback-display-name StellarAPI --fallback-bundle-identifier io.stellar.StellarAPI \
    --additional-symbol-graph-dir "$out/api" --output-path "$out/StellarAPI.doccarchive"
echo "documentation: $out/StellarAPI.doccarchive"
