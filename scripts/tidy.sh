#!/usr/bin/env bash
# tidy.sh: checks the project rules that the compiler and formatter do not. Prints each violation, and exits with status
# 1 if there are any.
set -uo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/.."
bad=0
breach() { # breach RULE < lines
    local lines
    lines=$(cat)
    [ -z "$lines" ] && return
    printf 'tidy: %s\n%s\n' "$1" "$lines" >&2
    bad=1
}

mapfile -t sources < <(git ls-files 'Sources/*.swift' | grep -v /Generated/)
mapfile -t swift < <(git ls-files '*.swift' | grep -v /Generated/)

grep -nE '^(public |package |internal |@preconcurrency |@_exported )*import Foundation$' "${swift[@]}" |
    breach 'full Foundation puts 46 MB of ICU into the binary; import FoundationEssentials'
grep -nE 'try!|fatalError\(|preconditionFailure\(|nonisolated\(unsafe\)|@unchecked Sendable|[^a-z]as! ' "${sources[@]}" |
    grep -v '// why:' | breach 'justify each trap or unchecked construct on the same line ("// why: …")'
grep -nE 'TODO|FIXME|\bXXX\b|HACK' "${swift[@]}" | breach 'finish it, or describe it in an issue'
grep -nE '(contents\(atPath|Data\(contentsOf|contentsOfFile).*"/(proc|sys)/' "${swift[@]}" |
    breach 'FoundationEssentials reads only 4 KiB of /proc and /sys files; use ProcFile from StellarSystem'
grep -rnE '\.(split\(separator: |contains\()"/"\)' Sources/StellarCore/AppFile Sources/Stellar{Agent,Daemon,Net,Runtime,State} |
    breach 'a combining mark hides a slash from these; use pathParts or hasSlash of StellarCore'
mapfile -t tests < <(git ls-files 'Tests/*.swift')
grep -nE '\.now - [a-z]+ <|within: \.(milliseconds\([0-9]+|seconds\([0-2]?[0-9])\)|timeLimit\(\.minutes\([1-4]\)\)' "${tests[@]}" |
    breach 'tests must not depend on machine speed (Docs/Internals/Testing.md); use the default timeout, or a long one'
wc -l "${sources[@]}" | awk '$2 != "total" && $1 > 700 {print $2 ": " $1 " lines"}' |
    breach 'no source file over 700 lines'

# StellarCore is for embedders and does no I/O. The imports of the other targets are checked below.
imports() { # imports TARGET MODULES-REGEX
    grep -nE "^(public |package |internal |private |@testable |@preconcurrency )*import ($2)\$" -r "Sources/$1" --include='*.swift'
}
imports StellarCore '[A-Z][A-Za-z]*' | grep -vE 'import (FoundationEssentials|Glibc|Musl)$' |
    breach 'StellarCore imports nothing but the standard library and FoundationEssentials'
imports StellarCore 'Dispatch' | breach 'StellarCore does no I/O'

git ls-files 'Sources/StellarDaemon/Apps/*.swift' | xargs grep -nE 'isSelf|[a-z]\.id == *own\.id' |
    grep -v 'func node(_ view: NodeView)' | breach 'do not special-case the local node in Apps; use AppNode'

# Some directories import StellarRPC for its streams, its client or its certificates.
edge='/(API|Access|Cluster|Startup|Errors)/|/RemoteNode.swift'
mapfile -t domain < <(git ls-files 'Sources/StellarDaemon/*.swift' | grep -vE "$edge")
grep -nE '\bRPCError\b' "${domain[@]}" |
    breach 'throw a DaemonError here; only API, Access, Cluster, Startup and RemoteNode may use RPCError'
printf '%s\n' "${domain[@]}" | grep -vE '/(Replicas|Volumes|Images|Proxy|Doctor|Configuration)/|/HostProbes.swift' |
    xargs grep -nE '^import StellarRPC$' | breach 'this part of the daemon must not import StellarRPC'

# A small Swift program checks the rules that need a parser. Rebuild it if its sources have changed.
tool=.build/tidy
if [ ! -x "$tool" ] || [ -n "$(find scripts/tidy -newer "$tool" -name '*.swift')" ]; then
    mkdir -p .build
    swiftc -O -swift-version 6 scripts/tidy/*.swift -o "$tool" || exit 1
fi
git ls-files '*.swift' | "$tool" "$@" || bad=1

exit $bad
