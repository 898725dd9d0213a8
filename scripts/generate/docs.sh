#!/usr/bin/env bash
# docs.sh: builds the documentation of the public libraries into .build/docs, from $STELLAR_BUILD (.build/debug). Warnings, such as broken
# links, are errors.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/../.."

target_info() { swiftc -print-target-info | sed -n "s/.*\"$1\": \"\(.*\)\".*/\1/p" | sed -n 1p; }
PATH=$(target_info runtimeResourcePath)/../../bin:$PATH
mapfile -t maps < <(module_map_flags)
out=.build/docs
rm -rf "$out"

for catalog in Sources/*/*.docc; do
    module=$(basename "$catalog" .docc)
    mkdir -p "$out/symbols/$module"
    swift-symbolgraph-extract -module-name "$module" -I "$STELLAR_BUILD/Modules" -target "$(target_info triple)" \
        -minimum-access-level public -skip-synthesized-members -output-dir "$out/symbols/$module" "${maps[@]}"
    docc convert "$catalog" --warnings-as-errors --fallback-display-name "$module" --fallback-bundle-identifier "io.stellar.$module" \
        --additional-symbol-graph-dir "$out/symbols/$module" --output-path "$out/$module.doccarchive"
    echo "documentation: $out/$module.doccarchive"
done
