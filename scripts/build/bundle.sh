#!/usr/bin/env bash
# bundle.sh STELLAR STELLAR_LOG OUTPUT: writes the single binary that a node needs, which is the daemon followed by its log
# writer. The daemon unpacks the log writer when it starts (HelperBinaries.swift). Stripping the result removes the log writer.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
{
    cat "$1" "$2"
    printf '%010d stellar-log\n' "$(stat -L -c %s "$2")"
} > "$3.new"
chmod 755 "$3.new"
mv "$3.new" "$3"
