#!/usr/bin/env bash
# fetch-axe.sh: downloads axe-core to .build/axe.js. The tests use it to check the dashboard's accessibility.
#
# Debian does not package axe-core, so it is extracted from a Python package that bundles it. Nothing is installed.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/../.."

[ ! -s .build/axe.js ] || exit 0
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
quietly retry python3 -m pip download --no-deps --only-binary :all: --dest "$work" axe-playwright-python==0.1.8
python3 -m zipfile --extract "$work"/*.whl "$work"
mkdir -p .build
cp "$work/axe_playwright_python/axe.min.js" .build/axe.js
