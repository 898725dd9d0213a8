#!/usr/bin/env bash
# tidy.sh: checks the project rules that the compiler and formatter do not. Prints each violation, and exits with status
# 1 if there are any.
set -uo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/../.." || exit
# Run the last command of each pipeline in this shell, so that `breach` can set `bad`.
shopt -s lastpipe
bad=0
breach() { # breach RULE < lines
    local lines
    lines=$(cat)
    [ -z "$lines" ] && return
    printf 'tidy: %s\n%s\n' "$1" "$lines" >&2
    bad=1
}

mapfile -t sources < <(project_files 'Sources/*.swift' 'Tools/*.swift' | grep -v /Generated/)
mapfile -t swift < <(project_files '*.swift' | grep -v /Generated/)
[ ${#sources[@]} -gt 0 ] || { echo "tidy: found no source files; run this in a git checkout" >&2; exit 1; }

# imports MODULE-REGEX FILE...: prints the matching imports, with any attributes or access level, and of any declaration.
imports() { grep -HnE "^ *(@[A-Za-z_()]+ |[a-z]+ )*import ([a-z]+ )?($1)(\.[A-Za-z_.]+)? *(//.*)?\$" "${@:2}"; }

imports 'Foundation(Networking|XML|Internationalization)?' "${swift[@]}" |
    grep -v '^Sources/Internal/Shared/StellarPlatform/.*// why:' |
    breach 'full Foundation puts 46 MB of ICU into the binary; import FoundationEssentials'
grep -nE 'try!|fatalError\(|preconditionFailure\(|nonisolated\(unsafe\)|@unchecked Sendable|[^a-z]as! ' "${sources[@]}" |
    grep -v '// why:' | breach 'justify each trap or unchecked construct on the same line ("// why: …")'
grep -nE '\bSIMD[0-9]' "${sources[@]}" |
    breach "Swift 6.3's optimizer can make the frame of an async function too small for a vector of over 16 bytes; use a struct"
grep -nE 'TODO|FIXME|\bXXX\b|HACK' "${swift[@]}" | breach 'finish it, or describe it in an issue'
grep -nE '(contents\(atPath|Data\(contentsOf|contentsOfFile).*"/(proc|sys)/' "${swift[@]}" |
    breach 'FoundationEssentials reads only 4 KiB of /proc and /sys files; use ProcFile from StellarSystem'
grep -rnE '\.(split\(separator: |contains\()"/"\)' Sources/StellarCore/AppFile Sources/Stellar{Net,Runtime} \
    Sources/Internal/Daemon/{StellarDaemon,Base/StellarSystem,Control,Node,Features/Stellar{Monitoring,Proxy}} |
    breach 'a combining mark hides a slash from these; use pathParts or hasSlash of StellarCore'
mapfile -t tests < <(project_files 'Tests/*.swift')
grep -nE '\.now - [a-z]+ <|within: \.(milliseconds\([0-9]+|seconds\([0-2]?[0-9])\)|timeLimit\(\.minutes\([1-4]\)\)' "${tests[@]}" |
    breach 'tests must not depend on machine speed (Docs/Internals/Testing.md); use the default timeout, or a long one'
# A condition can start on the next line, so this reads whole files.
perl -0777 -ne 'print "$ARGV:", 1 + ($` =~ tr/\n//), "\n" while
    /#(expect|require)\(\s*(?!throws:)[^"{\n]*\b(try|await) ("[^"\n]*"|[^"{\n])*( ([=!]=|[<>]=?) |\.(contains|isEmpty|hasPrefix|hasSuffix)\b)/g' "${tests[@]}" |
    breach '#expect prints no values with try or await; use expectEqual or another function in Expectations.swift'
grep -nE '\bassert(ionFailure)?\(' "${sources[@]}" | breach 'CI tests the release build, which has no assertions; use invariant()'
wc -l "${sources[@]}" | awk '$2 != "total" && $1 > 700 {print $2 ": " $1 " lines"}' |
    breach 'no source file over 700 lines'

grep -nE '["/]\.(staging|trash)["/]' "${sources[@]}" | grep -v '^Sources/Internal/Daemon/Node/StellarVolumes/' |
    breach 'only StellarVolumes knows the layout of the volumes directory; use VolumeFolders'

# Help texts are usage lines, multi-line strings, sctl's 'quoted' commands, and the descriptions of fields, settings and metrics.
commands='deploy|up|down|ls|scale|restart|stop|start|history|rollback|rm|convert|config|jobs|secrets|apps|applications|ps|logs'
commands+='|why|events|top|exec|run|cp|forward|dashboard|alerts|metrics|volumes|backups|images|registry|proxy|ports|nameserver'
commands+='|network|cluster|node|login|logout|context|-[-a-z]+'
printf '%s\n' "${sources[@]}" | grep '^Sources/' |
    grep -vE '/(AppSchema.*|ServiceField.*|ComposeKey|DaemonSettings|Metric|NameCompletion)\.swift' |
    COMMANDS=$commands xargs perl -ne '$long = !$long if /"""/; $quote = $ARGV =~ /StellarCLI/ ? "\x27" : "";
        print "$ARGV:$.:$_" if !$long && !m{^ *//|// why:|usage: "|\[options\]|\[--yes\]} && /".*(?<![a-z$quote])sctl ($ENV{COMMANDS})\b/;
        close ARGV if eof' | breach 'interpolate a Remedy, so that sctl can add --context and the other options'
printf '%s\n' "${sources[@]}" | grep '^Sources/' | xargs perl -ne 'print "$ARGV:$.:$_" if "$last$_" !~ m{// why:} &&
    /\.message\.(contains|hasPrefix|hasSuffix|starts|firstRange|firstMatch|range)\b/; $last = $_; close ARGV if eof' |
    breach 'do not branch on the wording of a message; add a code or a field, or name the program that wrote it ("// why: …")'

# StellarCore is for embedders and does no I/O.
imports '[A-Z_][A-Za-z0-9_]*' -r Sources/StellarCore --include='*.swift' | grep -vE 'import FoundationEssentials$' |
    breach 'StellarCore imports nothing but the standard library and FoundationEssentials'

# The folders of Sources/Internal are levels. SwiftPM would accept an import of any module that happens to be built already.
# above FOLDER OTHER...: prints the imports in FOLDER of the modules that are directly in the others.
above() {
    local modules
    modules=$(cd Sources/Internal && find "${@:2}" -mindepth 1 -maxdepth 1 -name 'Stellar*' -printf '%f|')
    imports "${modules%|}" -r "Sources/Internal/$1" --include='*.swift'
}
{
    above Daemon Sctl
    above Daemon/Features Daemon
    above Daemon/Node Daemon Daemon/Features
    above Daemon/Control Daemon Daemon/{Features,Node}
    above Daemon/Base Daemon Daemon/{Features,Node,Control}
    above Sctl Daemon Daemon/{Features,Node,Control,Base}
    above Shared Sctl Daemon Daemon/{Features,Node,Control,Base}
} | breach "do not import from a higher folder, or from the other program's (Docs/Internals/Architecture.md)"

# StellarPlanning is pure. It needs FoundationEssentials only for JSON, and two plain values of the store.
planning=Sources/Internal/Daemon/Control/StellarPlanning
imports '[A-Z_][A-Za-z0-9_]*' -r $planning --include='*.swift' |
    grep -vE 'import (StellarCore|struct StellarStore\.StoreStamp|enum StellarStore\.StoreLimits)$' |
    grep -vE '/StoredValue\.swift:[0-9]+:import FoundationEssentials$' |
    breach 'StellarPlanning imports only StellarCore, StoreStamp and StoreLimits; put this code in StellarState or above'
grep -rnP '^(?:(?!//).)*\b(async|await)\b' $planning --include='*.swift' |
    breach 'StellarPlanning has no async code; pass in the values that a decision needs'

imports 'Glibc|FoundationEssentials' -r Sources/Stellar{Client,Compose} \
    Sources/Internal/{Sctl,Shared/Stellar{API,Limits,RPC,RPCProtobuf,Transfer}} --include='*.swift' --exclude-dir=Generated |
    breach 'sctl also builds on macOS; import StellarPlatform'

project_files 'Sources/Internal/Daemon/StellarDaemon/Apps/*.swift' | xargs grep -nE 'isSelf|[a-z]\.id == *own\.id' |
    grep -v 'func node(_ view: NodeView)' | breach 'do not special-case the local node in Apps; use AppNode'

# A small Swift program measures functions. Rebuild it if its sources have changed.
tool=.build/tidy
if [ ! -x "$tool" ] || [ -n "$(find scripts/lint/tidy -newer "$tool" -name '*.swift')" ]; then
    mkdir -p .build
    swiftc -O -swift-version 6 scripts/lint/tidy/*.swift -o "$tool" || exit 1
fi
printf '%s\n' "${sources[@]}" | "$tool" | breach 'a function that is too long' || bad=1

exit $bad
