#!/usr/bin/env bash
# check-scripts.sh: runs ruff on the Python files, mypy on those that are not tests, and ESLint on the JavaScript files.
#
# The files in exempt.txt are older than these checks, and are left out. Add nothing to that list.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/../.."
status=0

checked() { project_files "$@" | grep -vxFf scripts/lint/exempt.txt || true; }
require() { command -v "$1" > /dev/null || { echo "$1 is not installed; run: sudo scripts/build/packages.sh unit" >&2; exit 1; }; }

while IFS= read -r file; do
    [ -f "$file" ] || { echo "$file does not exist; remove it from scripts/lint/exempt.txt" >&2; status=1; }
done < scripts/lint/exempt.txt

mapfile -t python < <(checked '*.py')
if [ ${#python[@]} -gt 0 ]; then
    # Debian 12 has no package of ruff.
    version=0.17.9
    ruff=.build/ruff-$version
    [ -x $ruff/bin/ruff ] || quietly retry python3 -m pip install --upgrade --only-binary :all: --target $ruff ruff==$version
    $ruff/bin/ruff check --quiet --no-cache --output-format concise --config scripts/lint/ruff.toml "${python[@]}" || status=1
fi

# Scripts in different folders can have the same name, which one run of mypy would reject.
for file in "${python[@]}"; do
    [[ $file != Tests/* && $file != scripts/test/* ]] || continue
    require mypy
    mypy --config-file scripts/lint/mypy.ini "$file" || status=1
done

mapfile -t javascript < <(checked '*.js' '*.mjs')
if [ ${#javascript[@]} -gt 0 ]; then
    require eslint
    # Only Debian's own build of Node.js looks for Debian's modules by itself.
    NODE_PATH=/usr/share/nodejs eslint --no-eslintrc --config scripts/lint/eslint.json --format unix "${javascript[@]}" || status=1
fi
exit $status
