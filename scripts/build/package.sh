#!/usr/bin/env bash
# package.sh [BINARIES [OUTPUT]]: builds a .deb and a tarball from the binaries in BINARIES (default: bin), and writes them
# and their checksums to OUTPUT (default: dist). `make package` runs this script after a release build.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/../.."
bin=$(realpath "${1:-bin}")
mkdir -p "${2:-dist}"
dist=$(realpath "${2:-dist}")
scripts/build/packages.sh package

umask 022
version=$("$bin/stellar" --version | cut -d' ' -f3)
architecture=$(dpkg --print-architecture)
maintainer=${STELLAR_MAINTAINER:-Stellar maintainers <maintainers@stellar.example>}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# Find the highest glibc version that the binaries require. Ubuntu 22.04 has 2.35.
glibc=$(readelf --version-info "$bin/stellar" "$bin/sctl" | sed -n 's/GLIBC_ABI_DT_RELR/GLIBC_2.36/; s/.*Name: GLIBC_\([0-9.]*\).*/\1/p' | sort -V | tail -n 1)
dpkg --compare-versions "$glibc" le 2.35 || { echo "package: the binaries need glibc $glibc, but Ubuntu 22.04 has 2.35" >&2; exit 1; }

# The licences of Stellar and of the Swift packages that are linked into it.
licences() {
    local file
    cat LICENSE
    printf '\nThe binaries include the Swift runtime and code from some of the packages below. On Debian, the Apache License 2.0 is in\n'
    printf '/usr/share/common-licenses/Apache-2.0.\n\nSwift: Apache License 2.0 with Runtime Library Exception\n'
    for file in "$(ls -d .build-release/checkouts .build/checkouts 2> /dev/null | head -n 1)"/*/LICENSE*; do
        printf '\n%s: ' "$(basename "$(dirname "$file")")"
        if grep -q 'Apache License' "$file"; then echo 'Apache License 2.0'; else cat "$file"; fi
        cat "$(dirname "$file")"/NOTICE* 2> /dev/null || true
    done
}

root=$work/deb
share=$root/usr/share
put() { install -D -m 644 /dev/stdin "$1"; }
install -D -t "$root/usr/bin" "$bin/stellar" "$bin/sctl"
install -D -t "$share/stellar" Packaging/node.sh
put "$root/etc/stellar.json" < Packaging/stellar.json
put "$root/lib/systemd/system/stellar.service" < Packaging/stellar.service
for program in stellar sctl; do
    scripts/generate/man-page.py "$bin/$program" | gzip -9n | put "$share/man/man1/$program.1.gz"
    for pair in "bash:bash-completion/completions/$program" "zsh:zsh/vendor-completions/_$program" \
        "fish:fish/vendor_completions.d/$program.fish"; do
        if [ $program = sctl ]; then verb=completion; else verb=--generate-completion-script; fi
        "$bin/$program" $verb "${pair%%:*}" | sed '1{/^#!/d}' | put "$share/${pair#*:}"
    done
done
licences | put "$share/doc/stellar/copyright"
gzip -9n < CHANGELOG.md | put "$share/doc/stellar/NEWS.gz"
printf 'stellar (%s) stable; urgency=medium\n\n  * See NEWS.gz.\n\n -- %s  %s\n' "$version" "$maintainer" "$(date -R)" |
    gzip -9n | put "$share/doc/stellar/changelog.gz"

# The tarball is for systems without dpkg. It also includes the simulator, which is as large as the daemon.
name=stellar-$version-linux-$architecture
mkdir "$work/$name"
cp -r "$root/usr/bin" "$share" Packaging/stellar.service Packaging/stellar.json "$work/$name"
[ ! -e "$bin/stellar-simulator" ] || cp "$bin/stellar-simulator" "$work/$name/bin"
(cd "$work/$name/bin" && sha256sum stellar > stellar.sha256)
tar --create --owner 0 --group 0 --sort name --directory "$work" "$name" | gzip -n > "$dist/$name.tar.gz"

size=$(du -sk "$root" | cut -f1)
install -D -t "$root/DEBIAN" Packaging/debian/{postinst,prerm,postrm}
sed "s/@VERSION@/$version/; s/@ARCHITECTURE@/$architecture/; s/@MAINTAINER@/$maintainer/; s/@SIZE@/$size/; s/@GLIBC@/$glibc/" \
    Packaging/debian/control > "$root/DEBIAN/control"
echo /etc/stellar.json > "$root/DEBIAN/conffiles"
(cd "$root" && find lib usr -type f -exec md5sum {} +) > "$root/DEBIAN/md5sums"
deb=stellar_${version}_$architecture.deb
dpkg-deb --root-owner-group -Zgzip --build "$root" "$dist/$deb" > /dev/null

(cd "$dist" && sha256sum "$deb" "$name.tar.gz" | tee SHA256SUMS)
