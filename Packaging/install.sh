#!/bin/sh
# Installs sctl @VERSION@, Stellar's command-line client, on Linux or macOS. It needs curl, tar and OpenSSH 8.1 or later.
#
# It installs to ~/.local, or to /usr/local if you are root. To choose another directory, set STELLAR_PREFIX.
# Nothing changes unless the download has a valid signature and runs on this machine.
set -eu

# `make dist` fills these in.
version='@VERSION@'
url='@URL@'
key='@KEY@'

fail() { printf 'Cannot install sctl: %s\n' "$1" >&2; exit 1; }

download() {
    curl -fsSL --connect-timeout 30 --speed-limit 1 --speed-time 30 --max-filesize 536870912 -o "$1" "$url/$1" ||
        fail "the download of $url/$1 failed. Nothing was changed; try again."
}

sha256() { if command -v sha256sum > /dev/null; then sha256sum "$1"; else shasum -a 256 "$1"; fi; }

platform() {
    case $(uname -s) in
        Linux) printf linux- ;;
        Darwin) printf darwin- ;;
        *) fail "it runs on Linux and macOS, not on $(uname -s). On Windows, use WSL." ;;
    esac
    case $(uname -m) in
        x86_64 | amd64) echo amd64 ;;
        aarch64 | arm64) echo arm64 ;;
        *) fail "it needs a 64-bit x86 or ARM system, not $(uname -m)." ;;
    esac
}

# verify ARCHIVE: downloads the signed checksums and the archive, and compares them.
verify() {
    download SHA256SUMS
    download SHA256SUMS.sig
    echo "stellar-release $key" > signers
    ssh-keygen -Y verify -f signers -I stellar-release -n stellar-release -s SHA256SUMS.sig < SHA256SUMS > /dev/null ||
        fail "$url/SHA256SUMS is not signed with the release's key, so it is incomplete or was altered. Nothing was changed."
    listed=$(awk -v file="$1" '$2 == file' SHA256SUMS)
    [ -n "$listed" ] || fail "this release has no $1."
    download "$1"
    [ "$(sha256 "$1")" = "$listed" ] ||
        fail "$url/$1 does not match its signed checksum, so it is incomplete or was altered. Nothing was changed."
}

main() {
    for program in curl tar ssh-keygen; do
        command -v $program > /dev/null || fail "it needs $program. Install curl, tar and OpenSSH's client, and try again."
    done
    if [ "$(id -u)" = 0 ]; then prefix=${STELLAR_PREFIX:-/usr/local}; else prefix=${STELLAR_PREFIX:-$HOME/.local}; fi
    case $prefix in /*) ;; *) prefix=$PWD/$prefix ;; esac
    name=sctl-$version-$(platform)
    # Not in /tmp, which may not allow programs to run. This also makes the last step a rename.
    umask 022
    mkdir -p "$prefix/bin" "$prefix/share" 2> /dev/null && work=$(mktemp -d "$prefix/bin/.sctl.XXXXXX" 2> /dev/null) ||
        fail "you cannot write to $prefix. Set STELLAR_PREFIX to a directory of your own."
    trap 'rm -rf "$work"' EXIT
    trap 'exit 1' HUP INT TERM
    cd "$work"
    echo "Downloading $url/$name.tar.gz" >&2
    verify "$name.tar.gz"
    tar -xzf "$name.tar.gz"
    "$name/bin/sctl" --version > /dev/null ||
        fail "it does not run here. It needs macOS 15, or Linux with glibc 2.35, OpenSSL 3 and libnghttp2. Nothing was changed."
    cp -R "$name/share/." "$prefix/share"
    mv "$name/bin/sctl" "$prefix/bin/sctl"
    echo "Installed sctl $version in $prefix/bin."
    found=$(command -v sctl || true)
    if [ "$found" != "$prefix/bin/sctl" ]; then
        [ -z "$found" ] || echo "Your PATH leads to another one, $found."
        echo "To use it, run this, and add it to your shell's profile: export PATH=\"$prefix/bin:\$PATH\""
    fi
    echo "To set up a server: sctl cluster init USER@HOST"
}

# If the download of this script was cut short, nothing runs.
main
