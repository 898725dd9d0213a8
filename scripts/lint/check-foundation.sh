#!/usr/bin/env bash
# check-foundation.sh BINARY...: fails if one of the unstripped binaries links full Foundation or its ICU.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
for binary in "$@"; do
    [ -x "$binary" ] || { echo "check-foundation: $binary does not exist; run: swift build" >&2; exit 1; }
    # A debug build loads the Swift libraries, and a release build contains them.
    linked=$({ ldd "$binary"; nm "$binary"; } 2>&1 | grep -oE 'swift_release|libswiftCore|libFoundation\.so|\$s10Foundation|FoundationICU' | sort -u) ||
        { echo "check-foundation: cannot check $binary: it is not an unstripped Swift binary" >&2; exit 1; }
    if grep Foundation <<< "$linked" >&2; then
        echo "check-foundation: $binary links full Foundation; a target imports Foundation instead of FoundationEssentials" >&2
        exit 1
    fi
done
