#!/usr/bin/env bash
# check-tail-calls.sh BINARY...: looks in unstripped x86-64 binaries for the compiler bug that Package.swift describes at
# `noTailCalls`.
#
# A Swift function returns its error in r12, so a function that writes r12 without saving it can throw. Such a function must not
# jump to the C library afterwards.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
found=$(objdump --disassemble --no-show-raw-insn --no-addresses "$@" | LC_ALL=C grep -F -e '>:' -e '%r12' -e '@plt>' | awk '
    />:$/ {name = $0; saved = written = 0}
    /push +%r12/ {saved = 1}
    /,%r12[dwb]?( |$)/ {written = 1}
    $1 ~ /^j/ && /@plt>/ && written && !saved {print name, $NF}' | swift demangle --simplified)
[ -z "$found" ] || { printf 'check-tail-calls: these functions can throw by accident:\n%s\n' "$found" >&2; exit 1; }
