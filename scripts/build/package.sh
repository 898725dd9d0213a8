#!/usr/bin/env bash
# package.sh [BINARIES [OUTPUT [NATIVE]]]: packages the binaries in BINARIES (default: bin) into OUTPUT (default: dist).
# `make package` runs this script after a release build, and dist.sh runs it for each platform. It writes:
#
#   sctl-VERSION-SYSTEM-CPU.tar.gz     sctl alone, for install.sh and Homebrew
#   stellar-VERSION-linux-CPU.tar.gz   the daemon and sctl, for `sctl cluster init` and for systems without dpkg
#   stellar_VERSION_CPU.deb            the same as a Debian package
#
# If BINARIES is for another platform, NATIVE must have the same version for this machine, which generates the manual pages.
# If STELLAR_CADDY_PINS names a file such as Packaging/caddy.pins, the daemon comes with that Caddy, as stellar-caddy.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/../.."
bin=$(realpath "${1:-bin}")
mkdir -p "${2:-dist}"
dist=$(realpath "${2:-dist}")
native=$(realpath "${3:-$bin}")
scripts/build/packages.sh package

umask 022
version=$("$native/stellar" --version | cut -d' ' -f3)
# The magic number and the CPU type, from an ELF or Mach-O header.
case $(od -An -tx1 -N20 "$bin/sctl" | tr -d ' \n') in
    7f454c46*3e00) system=linux architecture=amd64 ;;
    7f454c46*b700) system=linux architecture=arm64 ;;
    cffaedfe07000001*) system=darwin architecture=amd64 ;;
    cffaedfe0c000001*) system=darwin architecture=arm64 ;;
    *) echo "package: $bin/sctl is not an amd64 or arm64 binary for Linux or macOS" >&2; exit 1 ;;
esac
maintainer=${STELLAR_MAINTAINER:-Stellar maintainers <maintainers@stellar.example>}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# The licences of Stellar and of the code that is linked into it.
licences() {
    local file checkouts
    cat LICENSE
    printf '\nThe binaries include code from some of the projects below. On Debian, the Apache License 2.0 is in\n'
    printf '/usr/share/common-licenses/Apache-2.0, and archives have it in LICENSE-Apache-2.0.\n'
    printf '\nSwift: Apache License 2.0 with Runtime Library Exception\n'
    printf '\nlibstdc++ and libgcc: GNU GPL 3 (/usr/share/common-licenses/GPL-3) with the GCC Runtime Library Exception\n'
    [ -z "${STELLAR_CADDY_PINS:-}" ] || printf '\nCaddy (stellar-caddy), by Matthew Holt and the Caddy Authors: Apache License 2.0\n'
    printf '\nlibyaml:\n'
    cat /usr/share/doc/libyaml-dev/copyright
    if [ $system = darwin ]; then
        printf '\nOpenSSL: Apache License 2.0\n\nnghttp2:\n'
        cat /usr/share/doc/libnghttp2-dev/copyright
    fi
    checkouts=$(ls -d .build-release/checkouts .build/checkouts 2> /dev/null | head -n 1) || true
    [ -n "$checkouts" ] || { echo "package: the licences of the Swift packages are missing; run: swift package resolve" >&2; exit 1; }
    for file in "$checkouts"/*/LICENSE* "$checkouts"/*/Sources/*/LICENSE*; do
        printf '\n%s: ' "$(basename "$(dirname "$file")")"
        if grep -q 'Apache License' "$file"; then echo 'Apache License 2.0'; else cat "$file"; fi
        cat "$(dirname "$file")"/NOTICE* 2> /dev/null || true
    done
}

root=$work/deb
share=$root/usr/share
put() { install -D -m 644 /dev/stdin "$1"; }

# add_program NAME: adds a binary with its manual page and shell completions.
add_program() {
    local pair verb=--generate-completion-script
    [ "$1" != sctl ] || verb=completion
    install -D -t "$root/usr/bin" "$bin/$1"
    scripts/generate/man-page.py "$native/$1" | gzip -9n | put "$share/man/man1/$1.1.gz"
    for pair in "bash:bash-completion/completions/$1" "zsh:zsh/vendor-completions/_$1" "fish:fish/vendor_completions.d/$1.fish"; do
        "$native/$1" $verb "${pair%%:*}" | sed '1{/^#!/d}' | put "$share/${pair#*:}"
    done
}

# archive PROGRAM [FILE...]: writes a tarball of what has been added so far, and the files.
archive() {
    local name=$1-$version-$system-$architecture
    mkdir "$work/$name"
    cp -r "$root/usr/bin" "$share" "${@:2}" "$work/$name"
    cp /usr/share/common-licenses/Apache-2.0 "$work/$name/share/doc/stellar/LICENSE-Apache-2.0"
    [ "$1" = sctl ] || (cd "$work/$name/bin" && sha256sum stellar > stellar.sha256)
    tar --create --owner 0 --group 0 --sort name --directory "$work" "$name" | gzip -n > "$dist/$name.tar.gz"
    echo "$dist/$name.tar.gz"
}

add_program sctl
licences | put "$share/doc/stellar/copyright"
gzip -9n < CHANGELOG.md | put "$share/doc/stellar/NEWS.gz"
# dist.sh sets this variable. sctl reads the file to download the daemon (Release.swift).
[ -z "${STELLAR_RELEASE_FILE:-}" ] || put "$share/stellar/release" < "$STELLAR_RELEASE_FILE"
archive sctl
[ $system = linux ] || exit 0

# Find the highest glibc version that the binaries require. Ubuntu 22.04 has 2.35.
glibc=$(readelf --version-info "$bin/stellar" "$bin/sctl" | sed -n 's/GLIBC_ABI_DT_RELR/GLIBC_2.36/; s/.*Name: GLIBC_\([0-9.]*\).*/\1/p' | sort -V | tail -n 1)
dpkg --compare-versions "$glibc" le 2.35 || { echo "package: the binaries need glibc $glibc, but Ubuntu 22.04 has 2.35" >&2; exit 1; }

add_program stellar
if [ -n "${STELLAR_CADDY_PINS:-}" ]; then
    scripts/build/fetch-caddy.sh "$STELLAR_CADDY_PINS" $architecture "$work/caddy"
    install "$work/caddy/caddy" "$root/usr/bin/stellar-caddy"
    {
        cat "$work/caddy/LICENSE"
        printf '\nCaddy includes the Go runtime and other Go modules. Their licences, and links to their source code, are at:\n\nhttps://go.dev/LICENSE\n'
        # Go lists the modules in the binary, which may be for another CPU.
        LC_ALL=C sed -nE 's,^dep\t([^\t]+)\t(v[^\t]+)\th1:.*,https://pkg.go.dev/\1@\2?tab=licenses,p' "$work/caddy/caddy" | sort -u
        [ ! -e Packaging/caddy.notices ] || cat Packaging/caddy.notices
    } | put "$share/doc/stellar/LICENSE-Caddy"
fi
install -D -t "$share/stellar" Packaging/node.sh
archive stellar Packaging/stellar.service Packaging/stellar.json

# Only the package creates this group.
sed '1a\    "AdminGroup": "stellar",' Packaging/stellar.json | put "$root/etc/stellar.json"
put "$root/lib/systemd/system/stellar.service" < Packaging/stellar.service
printf 'stellar (%s) stable; urgency=medium\n\n  * See NEWS.gz.\n\n -- %s  %s\n' "$version" "$maintainer" "$(date -R)" |
    gzip -9n | put "$share/doc/stellar/changelog.gz"
put "$share/lintian/overrides/stellar" < Packaging/debian/lintian-overrides
size=$(du -sk "$root" | cut -f1)
install -D -t "$root/DEBIAN" Packaging/debian/{postinst,prerm,postrm}
sed "s/@VERSION@/$version/; s/@ARCHITECTURE@/$architecture/; s/@MAINTAINER@/$maintainer/; s/@SIZE@/$size/; s/@GLIBC@/$glibc/" \
    Packaging/debian/control > "$root/DEBIAN/control"
echo /etc/stellar.json > "$root/DEBIAN/conffiles"
(cd "$root" && find lib usr -type f -exec md5sum {} +) > "$root/DEBIAN/md5sums"
deb=stellar_${version}_$architecture.deb
dpkg-deb --root-owner-group -Zgzip -z6 --build "$root" "$dist/$deb" > /dev/null
echo "$dist/$deb"
