#!/usr/bin/env bash
# schema.sh: writes Docs/app.schema.json, the JSON Schema of the app file, from the field table in StellarCore.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/../.."

# StellarCore has no dependencies, so compiling it alone is much faster than building the package.
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
echo 'print(AppFile.schema, terminator: "")' > "$work/main.swift"
swiftc -swift-version 6 -wmo -package-name stellar -module-name StellarCore -o "$work/schema" \
    "$work/main.swift" $(find Sources/StellarCore -name '*.swift')
"$work/schema" > Docs/app.schema.json
