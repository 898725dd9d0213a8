#!/usr/bin/env bash
# test-macos-types.sh: type-checks sctl and its modules for macOS, on Linux (`make test FULL=1`). It takes the modules of the
# dependencies from $STELLAR_BUILD (.build/debug). At the end, it plants faults in a copy of the sources and expects errors.
#
# The compiler gets the C headers of macOS, takes the `#if` branches for macOS, and checks API availability. The standard
# library, Foundation and the dependencies are still those of Linux, and nothing is linked. Only a Mac can show that sctl builds.
#
# If this reports a missing C function or constant that macOS does have, add it to scripts/test/macos.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/../.."
[ -d "$STELLAR_BUILD/Modules" ] || { echo "test-macos-types: $STELLAR_BUILD has no modules; run: make build" >&2; exit 1; }
scripts/test/fetch-darwin-headers.sh
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
failures=0

# With its own scratch path, SwiftPM does not wait for a build or a test that is running.
STELLAR_TARGETS=sctl swift package --scratch-path "$work/swiftpm" dump-package > "$work/package.json"
package() { jq -r "$@" "$work/package.json"; }
target() { package --arg name "$1" ".targets[] | select(.name == \$name) | $2"; }
macos=$(package '.platforms[] | select(.platformName == "macos").version')
host=$(swiftc -print-target-info | jq -r .target.moduleTriple)
resources=$(swiftc -print-target-info | jq -r .paths.runtimeResourcePath)

# Prints the Swift targets, each after its dependencies.
modules() {
    local name
    for name in $(package '.targets[] | .name as $user | .dependencies[].byName[0] // empty | "\(.) \($user)"' | tsort); do
        target "$name" 'select(any(.settings[]; .tool == "swift")).name'
    done
}

# relabel FILE NAME: copies a compiled Linux module, and marks it as one for macOS, because the compiler refuses other targets.
# The new triple is padded with zeros, so that no offset in the file changes.
relabel() {
    local triple=arm64-apple-macosx11.0.000000
    LC_ALL=C sed "s/$host/${triple:0:${#host}}/g" "$1" > "$work/modules/$2.swiftmodule"
}

create_sdk() {
    local path name
    mkdir -p "$work"/{modules,sources,resources/macosx,sdk/usr/local/include/openssl}
    ln -s "$PWD/.build/darwin-headers" "$work/sdk/usr/include"
    # The headers of the libraries that Homebrew provides. The rest of /usr/include must stay out of reach.
    ln -s /usr/include/{nghttp2,yaml.h} "$work/sdk/usr/local/include"
    ln -s /usr/include/{,"$(uname -m)"-linux-gnu/}openssl/* "$work/sdk/usr/local/include/openssl"
    for path in "$resources"/*; do [ "${path##*/}" = linux ] || ln -s "$path" "$work/resources"; done
    for path in "$resources"/linux/*.swiftmodule/"$host".swiftmodule; do relabel "$path" "$(basename "${path%/*}" .swiftmodule)"; done
    for path in "$STELLAR_BUILD"/Modules/*.swiftmodule; do
        name=$(basename "$path" .swiftmodule)
        [[ $name == Stellar* ]] || relabel "$path" "$name"
    done
    compile Darwin -emit-module -parse-as-library scripts/test/macos/Darwin.swift
    # The Linux modules import Glibc.
    compile Glibc -emit-module -parse-as-library - <<< '@_exported import Darwin'
}

# The C modules, without those that macos/libc.modulemap replaces.
mapfile -t c_modules < <(module_map_flags | grep -e -fmodule-map-file | grep -vE '/CNIO(Darwin|Linux)[./]' | sed 'i-Xcc')

# compile MODULE -typecheck|-emit-module ARGUMENT...
compile() {
    local output=()
    # The modules are only imported, so they need no function bodies.
    [ "$2" = -typecheck ] || output=(-experimental-skip-all-function-bodies -o "$work/modules/$1.swiftmodule")
    swiftc -frontend -module-name "$@" "${output[@]}" -package-name stellar -diagnostic-style llvm \
        -target "arm64-apple-macosx$macos" -disable-objc-interop -sdk "$work/sdk" -resource-dir "$work/resources" \
        -I "$work/modules" -module-cache-path "$work/cache" -plugin-path "$resources/host/plugins" \
        -Xcc "-fmodule-map-file=$PWD/scripts/test/macos/libc.modulemap" "${c_modules[@]}"
}

# copy_sources MODULE. macOS has no Glibc or FoundationEssentials. The dependencies need both, so only the copy ignores them.
copy_sources() {
    cp -r "$(target "$1" .path)" "$work/sources/$1"
    find "$work/sources/$1" -name '*.swift' -exec sed -i 's/canImport(Glibc)/false/g; s/canImport(FoundationEssentials)/false/g' {} +
}

# typecheck MODULE [TRAIT]: checks the copy with the settings of Package.swift, and writes its module for those that import it.
typecheck() {
    local arguments
    mapfile -t arguments < <(
        target "$1" '.settings[].kind | (.swiftLanguageMode // empty | "-swift-version", ._0),
            (.enableUpcomingFeature // empty | "-enable-upcoming-feature", ._0)'
        package --arg only "${2:-}" '.traits[].name | select(. != "default" and ($only == "" or . == $only)) | "-D\(.)"'
        target "$1" 'select(.type != "executable") | "-parse-as-library"'
        find "$work/sources/$1" -name '*.swift' -not -path '*.docc/*' | sort
    )
    compile "$1" -typecheck "${arguments[@]}" && compile "$1" -emit-module "${arguments[@]}"
}

# finds TEXT CODE: adds the code to a small module, and expects an error with TEXT.
finds() {
    printf 'import Darwin\n%s\n' "$2" > "$work/sources/StellarInvariants/Planted.swift"
    refused "$1" typecheck StellarInvariants
}

create_sdk
for module in $(modules); do
    copy_sources "$module"
    check "$module" typecheck "$module"
    # The next modules could not import this one.
    [ $failures = 0 ] || exit 1
done
[ -e "$work/modules/sctl.swiftmodule" ] || { echo "test-macos-types: did not find sctl in the output of SwiftPM" >&2; exit 1; }

rm "$work/modules/StellarTransfer.swiftmodule"
for module in StellarPlatform StellarCompose; do check "$module with only the trait Compose" typecheck $module Compose; done

check "finds a member that only Linux has" finds "has no member 'st_mtim'" 'func planted(_ file: stat) { _ = file.st_mtim }'
check "finds a C type of another size" finds "'mode_t' (aka 'UInt16')" 'func planted(_ file: stat) -> UInt32 { file.st_mode }'
check "finds an API of a later macOS" finds 'only available in macOS 26' 'func planted(_ bytes: [UInt8]) { _ = bytes.span }'
[ $failures = 0 ]
