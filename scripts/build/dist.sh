#!/usr/bin/env bash
# dist.sh OUTPUT NATIVE [BINARIES...]: writes a complete release to the directory OUTPUT, which must be new or empty (`make dist`).
# NATIVE has the release binaries for this machine, and each of BINARIES has those of the same version for another platform.
#
#   STELLAR_RELEASE_URL   where the files in OUTPUT will be published, such as https://HOST/stellar/v0.6.0
#   STELLAR_SIGNING_KEY   the private key that signs them. To create one: ssh-keygen -t ed25519 -f FILE
#   STELLAR_CADDY_PINS    the checksums and URLs of the Caddy to include (default: Packaging/caddy.pins)
#
# The release has the packages of package.sh, install.sh, a Homebrew formula, the licences, SHA256SUMS and its signature.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"

fail() { echo "dist: $*" >&2; exit 1; }

[ $# -ge 2 ] || fail "expected an output directory and the binaries; see --help"
url=${STELLAR_RELEASE_URL:-}
url=${url%/}
# The URL becomes part of a shell script and of a Ruby file.
[[ $url =~ ^https?://[A-Za-z0-9._~:/+-]+$ ]] || fail "set STELLAR_RELEASE_URL to the http or https URL of the published files"
[ -f "${STELLAR_SIGNING_KEY:-}" ] || fail "set STELLAR_SIGNING_KEY to a private key file; create one with: ssh-keygen -t ed25519 -f FILE"
[ -z "$(ls -A "$1" 2> /dev/null)" ] || fail "$1 is not empty; remove it first"
root=$(realpath "$(dirname "$0")/../..")
"$root/scripts/build/packages.sh" package
STELLAR_CADDY_PINS=$(realpath "${STELLAR_CADDY_PINS:-$root/Packaging/caddy.pins}")
export STELLAR_CADDY_PINS
key=$(ssh-keygen -y -f "$STELLAR_SIGNING_KEY" | cut -d' ' -f1,2)
version=$("$2/stellar" --version | cut -d' ' -f3)

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
files=$work/files
printf '%s\n' "$url" "$key" > "$work/release"
for binaries in "${@:2}"; do
    STELLAR_RELEASE_FILE=$work/release "$root/scripts/build/package.sh" "$(realpath "$binaries")" "$files" "$(realpath "$2")" > /dev/null
done

fill() { sed -e "s|@URL@|$url|; s|@KEY@|$key|; s|@VERSION@|$version|" "$@"; }
fill "$root/Packaging/install.sh" > "$files/install.sh"
echo "$key" > "$files/signing-key.pub"
archives=("$files"/sctl-*.tar.gz)
tar -xOzf "${archives[0]}" --wildcards '*/copyright' '*/LICENSE-Apache-2.0' > "$files/LICENSES.txt"

for archive in "${archives[@]}"; do
    case $archive in *-darwin-*) system=macos ;; *) system=linux ;; esac
    case $archive in *-arm64.tar.gz) cpu=arm ;; *) cpu=intel ;; esac
    printf '  if OS.%s? && Hardware::CPU.%s?\n    url "%s"\n    sha256 "%s"\n  end\n' \
        "${system%os}" $cpu "$url/${archive##*/}" "$(sha256sum < "$archive" | cut -d' ' -f1)"
done > "$work/downloads"
fill -e "/@DOWNLOADS@/{r $work/downloads" -e 'd}' "$root/Packaging/sctl.rb" > "$files/sctl.rb"

(cd "$files" && sha256sum -- *) > "$work/SHA256SUMS"
ssh-keygen -q -Y sign -f "$STELLAR_SIGNING_KEY" -n stellar-release "$work/SHA256SUMS"
mkdir -p "$1"
cp "$files"/* "$work"/SHA256SUMS* "$1"
ls -l "$1"
