#!/usr/bin/env bash
# compose-report.sh DIRECTORY [SCTL]: converts each compose project below DIRECTORY, and reports how many succeed and why the
# others do not.
#
# SCTL defaults to bin/sctl. Projects are converted with an empty environment. A project that converts with warnings behaves
# differently than under Docker in some way, so it is counted separately. Set VERBOSE=1 to see every message.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
[ -d "${1-}" ] || { echo "compose-report: expected a directory of compose projects" >&2; exit 1; }
sctl=$(realpath "${2:-$(dirname "$0")/../../bin/sctl}")
[ -x "$sctl" ] || { echo "compose-report: $sctl does not exist; run: make release" >&2; exit 1; }

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
touch "$work/errors" "$work/warnings"
clean=0 warned=0 refused=0

# reasons PREFIX: the distinct messages of one project, without positions, names, paths and numbers.
reasons() {
    sed -nE "s/^$1: //p" "$work/output" |
        sed -E 's/^[^ ]+:[0-9]+:[0-9]+: //; s/^(services|volumes|networks)\.[^.: ]+/\1.*/; s/(; |\. ).*//; s/"[^"]*"/"…"/g' |
        sed -E 's# \.{0,2}/[^ ,]*# PATH#g; s/\b[0-9]+\b/N/g' | sort -u
}

while IFS= read -r project; do
    if ! (cd "$project" && env -i HOME=/root "$sctl" convert > /dev/null 2> "$work/output"); then
        refused=$((refused + 1))
        reasons Error >> "$work/errors"
    elif grep -q '^warning: ' "$work/output"; then
        warned=$((warned + 1))
        reasons warning >> "$work/warnings"
    else
        clean=$((clean + 1))
    fi
    [ -z "${VERBOSE-}" ] || sed "s|^|$project: |" "$work/output"
done < <(find "$1" -regextype egrep -regex '.*/(docker-)?compose\.ya?ml' -printf '%h\n' | sort -u)

total=$((clean + warned + refused))
[ $total -gt 0 ] || { echo "compose-report: $1 has no compose files" >&2; exit 1; }
for kind in errors warnings; do
    printf '\nProjects with these %s:\n' $kind
    sort "$work/$kind" | uniq -c | sort -rn
done
printf '\n%s of %s projects convert (%s%%): %s without warnings, %s with warnings.\n' \
    $((clean + warned)) $total $(((clean + warned) * 100 / total)) $clean $warned
