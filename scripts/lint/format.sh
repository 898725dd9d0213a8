#!/usr/bin/env bash
# format.sh: formats every Swift file, except generated ones.
# format.sh --lint: changes nothing; prints each line that is not formatted, and fails if there is one.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/../.."
files() { project_files '*.swift' | grep -v /Generated/ | tr '\n' '\0'; }
if [ "${1:-}" = --lint ]; then
    files | xargs -0 swift format lint --strict --parallel
else
    files | xargs -0 swift format --in-place --parallel
fi
