#!/usr/bin/env bash
# release-macos.sh: builds bin/sctl on a Mac with Xcode and Homebrew. The binary needs neither of them to run.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/../.."
brew install --quiet openssl@3 libnghttp2 libyaml pkgconf

# Link the C libraries statically, by describing a directory that has only their archives.
static=$PWD/.build-release-static
mkdir -p "$static" bin
describe() { # describe PACKAGE FORMULA LIBRARY...
    local prefix library flags=''
    prefix=$(brew --prefix "$2")
    for library in "${@:3}"; do
        ln -sf "$prefix/lib/lib$library.a" "$static"
        flags+=" -l$library"
    done
    printf 'Name: %s\nDescription: static\nVersion: 1\nCflags: -I%s/include\nLibs: -L%s%s\n' "$1" "$prefix" "$static" "$flags" > "$static/$1.pc"
}
describe openssl openssl@3 ssl crypto
describe libnghttp2 libnghttp2 nghttp2
describe yaml-0.1 libyaml yaml
commit=$(commit_object "$static")
# Unused code in swift-collections and NIO refers to libswiftCompatibilitySpan.dylib, which macOS 15 does not have. These flags
# let the linker drop unused public symbols, and then the libraries that only those needed.
drop_unused=(-Xswiftc -Xfrontend -Xswiftc -internalize-at-link -Xlinker -dead_strip -Xlinker -dead_strip_dylibs)
swift build -c release "${no_tail_calls[@]}" "${drop_unused[@]}" -Xlinker "$commit" --pkg-config-path "$static" \
    --scratch-path .build-release --product sctl
cp .build-release/release/sctl bin/sctl
strip bin/sctl
codesign --force --sign - bin/sctl
if otool -L bin/sctl | grep -v weak | grep -F -e "$(brew --prefix)" -e @rpath; then
    echo "release-macos: sctl needs the libraries above, which are not part of macOS" >&2
    exit 1
fi
