#!/usr/bin/env bash
# check-shell.sh: runs ShellCheck on every shell script. Its warnings are errors.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/../.."
command -v shellcheck > /dev/null || { echo "shellcheck is not installed; run: sudo apt-get install shellcheck" >&2; exit 1; }
project_files '*.sh' .ci/run | xargs shellcheck --severity=warning --format=gcc
