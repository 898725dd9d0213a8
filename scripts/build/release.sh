#!/usr/bin/env bash
# release.sh [PRODUCT...]: builds stripped release binaries in bin/, with the Swift libraries linked statically (`make`). The
# products are stellar, sctl and stellar-simulator; the default is the first two.
# release.sh --build-tests: builds all three, and links the tests against the same object files (`make test FULL=1`).
#
# The C libraries (OpenSSL, nghttp2, libcurl, SQLite, libseccomp, zlib) are linked dynamically, so that they get the
# distribution's security updates.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/../.."
scripts/build/packages.sh build
scripts/build/swift-version.sh
# Link libstdc++, which the Swift runtime needs, statically too. Loading it dynamically would take a sixth of sctl's startup
# time. To force this, the linker first searches a directory that contains only the static library.
static=$PWD/.build-release-static
mkdir -p "$static"
libstdcxx=$(printf '%s\n' /usr/lib/gcc/*/*/libstdc++.a | sort -V | tail -n 1)
[ -e "$libstdcxx" ] || { echo "release: found no /usr/lib/gcc/*/*/libstdc++.a; install it with: scripts/build/packages.sh build" >&2; exit 1; }
ln -sf "$libstdcxx" "$static/libstdc++.a"
# Many laptops have no libyaml, and install.sh cannot add it without root.
printf 'Name: yaml\nDescription: static\nVersion: 0.2\nLibs: -l:libyaml.a\nCflags:\n' > "$static/yaml-0.1.pc"
commit=$(commit_object "$static")
# Export no symbols and merge identical functions, which makes the binaries smaller and faster to start. Packed relocations
# (RELR) would need glibc 2.36, which Ubuntu 22.04 does not have.
link=(
    -Xswiftc -use-ld=lld -Xlinker --icf=safe -Xlinker "$commit"
    -Xlinker "--version-script=$PWD/scripts/build/exported-symbols.map"
    --pkg-config-path "$static" -Xswiftc "-L$static" -Xswiftc -Xclang-linker -Xswiftc -static-libgcc
    -Xswiftc -Xfrontend -Xswiftc -function-sections
    # Otherwise the linker must keep every public symbol, and with -enable-testing every internal one.
    -Xswiftc -Xfrontend -Xswiftc -internalize-at-link
)

# -Osize also compiles faster than -O.
build() {
    STELLAR_RELEASE=1 swift_build .build-release -c release -Xswiftc -Osize "${no_tail_calls[@]}" "${link[@]}" "$@"
}

strip_copy() { strip -o ".build-release/$1" ".build-release/release/$1"; }

# Adds the daemon's function names to its stripped copy, for crash reports. CStellarCrash.c describes the format.
add_symbols() {
    nm --numeric-sort --radix=d --defined-only .build-release/release/stellar |
        awk '$2 ~ /^[tTwW]$/ && $1 + 0 > start {printf "%x %s\n", $1 - start, name; start = $1 + 0; name = $3}' |
        swift demangle --simplified | c++filt --no-params | gzip -9n > .build-release/symbols.gz
    objcopy --add-section .stellar_symbols=.build-release/symbols.gz .build-release/stellar
}

[ $# -gt 0 ] || set -- stellar sctl
if [ "$1" = --build-tests ]; then
    set -- stellar sctl stellar-simulator
    STELLAR_TARGETS=${STELLAR_TARGETS:+$STELLAR_TARGETS $* stellar-log} build --build-tests
else
    STELLAR_TARGETS="$* stellar-log" build
fi
mkdir -p bin
for product in "$@"; do
    strip_copy "$product"
    if [ "$product" = stellar ]; then
        add_symbols
        strip_copy stellar-log
        scripts/build/bundle.sh .build-release/stellar .build-release/stellar-log bin/stellar
        # The daemon does not need this link, but the original Stellar's installation instructions copy it.
        ln -sf stellar bin/stellar-cni-ipam
        rm -f bin/stellar-log
    else
        mv ".build-release/$product" bin/
    fi
done
ls -l bin
