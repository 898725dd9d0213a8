#!/usr/bin/env bash
# check-release.sh: type-checks each module as a whole, as the release build does, in one minute instead of ten.
# The debug build compiles files in batches, and the module that a C type belongs to depends on the imports of earlier
# files. A file can therefore compile in debug and fail in release. Needs a debug build. Also checks the fuzz targets.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/.."

package=$(grep -o '"-package-name","[^"]*"' .build/debug.yaml | cut -d'"' -f4 | grep -x "$(basename "$PWD" | tr '[:upper:]' '[:lower:]')" | head -n 1)
flags=(
    -typecheck -wmo -swift-version 6 -package-name "$package" -warnings-as-errors -I .build/debug/Modules
    -enable-upcoming-feature ExistentialAny -enable-upcoming-feature InternalImportsByDefault
    -enable-upcoming-feature MemberImportVisibility
)
for map in $(find Sources .build/checkouts -name module.modulemap -path '*Sources/*') .build/debug/*.build/module.modulemap; do
    [ ! -e "$map" ] || flags+=(-Xcc "-fmodule-map-file=$PWD/$map")
done
failed=0
for folder in Sources/*/; do
    module=$(basename "$folder")
    mapfile -t files < <(find "$folder" -name '*.swift')
    [ ${#files[@]} -gt 0 ] || continue
    [ -e "$folder/main.swift" ] || library=(-parse-as-library)
    [ ! -e "$folder/main.swift" ] || library=()
    swiftc "${flags[@]}" "${library[@]}" -module-name "${module//-/_}" "${files[@]}" || { echo "FAIL $module" >&2; failed=1; }
done
# The fuzz targets are a separate package, which no other check builds.
modules=$(mktemp -d)
trap 'rm -rf "$modules"' EXIT
printf 'module CFuzzer { umbrella "%s" export * }\n' "$PWD/Fuzz/Sources/CFuzzer/include" > "$modules/module.modulemap"
swiftc "${flags[@]}" -disable-upcoming-feature MemberImportVisibility -package-name stellar-fuzz -parse-as-library \
    -Xcc "-fmodule-map-file=$modules/module.modulemap" -module-name StellarFuzz Fuzz/Sources/StellarFuzz/*.swift || failed=1
exit $failed
