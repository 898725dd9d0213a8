#!/usr/bin/env bash
# caddy-notices.sh [PINS [OUTPUT]]: collects the licences of the Go modules in the Caddy of PINS (default: Packaging/caddy.pins).
# Caddy's archives lack them, so package.sh ships OUTPUT (default: Packaging/caddy.notices). Needs a current Go, jq and the network.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"

fail() { echo "caddy-notices: $*" >&2; exit 1; }

root=$(realpath "$(dirname "$0")/../..")
pins=$(realpath "${1:-$root/Packaging/caddy.pins}")
output=$(realpath "${2:-$root/Packaging/caddy.notices}")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
export LC_ALL=C

# The release workflow compares these first lines with the pins.
grep -v '^#' "$pins" > notices
while read -r cpu _; do "$root/scripts/build/fetch-caddy.sh" "$pins" "$cpu" "$cpu"; done < notices
modules=$(sed -snE 's,^dep\t([^\t]+)\t(v[^\t]+)\th1:.*,\1@\2,p' ./*/caddy | sort -u)
[ -n "$modules" ] || fail "this Caddy lists no Go modules; pin one of Caddy's own builds"

printf '\n==> Go <==\n' >> notices
cat "$(go env GOROOT)/LICENSE" >> notices || fail "this Go has no LICENSE file; use one of Go's own builds"
for module in $modules; do
    directory=$(go mod download -json "$module" | jq -er .Dir) || fail "cannot download $module; check the network"
    files=$(find "$directory" -type f -iregex '.*/\(\(un\)?licen[cs]e\|copying\|notice\)[^/]*' ! -name '*.go' -printf '%P\n' | sort)
    [ -n "$files" ] || { echo "caddy-notices: $module has no licence file; add its terms to $output" >&2; continue; }
    while read -r file; do
        printf '\n==> %s/%s <==\n' "$module" "$file"
        cat "$directory/$file"
    done <<< "$files" >> notices
done
cp notices "$output"
