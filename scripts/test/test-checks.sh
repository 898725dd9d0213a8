#!/usr/bin/env bash
# test-checks.sh: tests the project's checks. Plants one fault at a time in a copy of the checkout, and expects the check to
# fail and name the fault. Needs root and the test build.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/../.."
checkout=$PWD
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
failures=0

mkdir -p "$work/copy/.build"
project_files | tar --create --files-from - | tar --extract --directory "$work/copy"
cd "$work/copy"
ln -s "$checkout"/.build/{debug,checkouts} .build
[ ! -e "$checkout/.build/tidy" ] || cp -p "$checkout/.build/tidy" .build
git init -q
git add --all

# detects TEXT COMMAND...: expects the command to fail and print TEXT, and then removes the fault.
detects() {
    check "${2##*/} reports \"$1\"" refused "$@"
    git checkout -q .
    git clean -qdf
}

# The project's rules. Most source files are left out, to make the many runs quick.

git rm -qf --cached 'Sources/*.swift' 'Tests/*.swift' 'Tools/*.swift'
git add Sources/StellarCore/AppFile/AppFile.swift Sources/Internal/StellarDaemon/{Apps/DryRun,API/JobService}.swift Tests/StellarAPITests
printf '%s\n' '*.swift' '!Planted.swift' > .git/info/exclude

# rule TEXT DIRECTORY CODE
rule() {
    printf '%s\n' "$3" > "$2/Planted.swift"
    detects "$1" scripts/lint/tidy.sh
}
lines() { seq -f '    _ = %g' "$1"; }

daemon=Sources/Internal/StellarDaemon
check "tidy.sh passes without a fault" scripts/lint/tidy.sh
rule 'full Foundation' Sources/StellarNet 'import Foundation'
rule 'full Foundation' Tests '@preconcurrency private import struct Foundation.URL  // A comment'
rule 'justify each trap' Sources/StellarNet 'let value = try! read()'
rule 'finish it' Sources/StellarNet '// TODO: this'
rule 'use ProcFile' Sources/StellarNet 'let text = files.contents(atPath: "/proc/mounts")'
rule 'a combining mark' Sources/StellarNet 'let parts = path.split(separator: "/")'
rule 'machine speed' Tests 'try await eventually(within: .seconds(2)) { true }'
rule 'over 700 lines' Sources/StellarNet "$(lines 701)"
rule 'StellarCore imports nothing' Sources/StellarCore 'import Dispatch'
rule 'special-case the local node' $daemon/Apps 'let isLocal = node.isSelf'
rule 'long has 71 lines' Sources/StellarNet "func long() {"$'\n'"$(lines 69)"$'\n}'
echo 'let  value=1' > Sources/Planted.swift
detects '[Spacing]' scripts/lint/format.sh --lint
detects 'found no' env GIT_DIR=/nonexistent scripts/lint/tidy.sh

: > .git/info/exclude
git add --all

# Builds and documentation

echo 'import Foundation; print(NSString())' > "$work/main.swift"
swiftc -o "$work/large" "$work/main.swift"
detects 'links full Foundation' scripts/lint/check-foundation.sh "$work/large"
detects 'cannot check' scripts/lint/check-foundation.sh /bin/true
if [ "$(uname -m)" = x86_64 ]; then
    printf 'planted: mov %%rdi, %%r12\njmp memcpy@PLT\n' | clang -shared -x assembler -o "$work/tail.so" -
    detects '<planted>' scripts/lint/check-tail-calls.sh "$work/tail.so"
fi
echo 'let planted: Int = ""' > Fuzz/Sources/StellarFuzz/Planted.swift
detects 'cannot convert value' Fuzz/typecheck.sh
echo Planted >> Docs/Reference/Metrics.md
detects 'Metrics.md: the page is out of date' scripts/generate/reference.py --check
printf '# Planted\n\nSee ``NoSuchType``.\n' > Sources/StellarClient/StellarClient.docc/Planted.md
detects NoSuchType scripts/generate/docs.sh
printf '```swift\nplanted()\n```\n' >> README.md
detects 'is not a snippet' scripts/test/test-embedding.sh

# program NAME SCRIPT: writes a broken program to $work/bin.
program() { printf '#!/bin/sh\n%s\n' "$2" | install -D /dev/stdin "$work/bin/$1"; }
program swift 'echo Swift version 5.10'
detects 'too old' env PATH="$work/bin:$PATH" scripts/build/swift-version.sh
program fuzzer '[ -z "$FUZZ_TARGET" ] && echo dns'
detects 'FAIL  fuzz: dns' env FUZZ_BIN="$work/bin/fuzzer" Fuzz/run.sh 1
detects 'FAIL  fails early' bash -ec 'work=$0 machines=true; source scripts/test/journey-lib.sh
    fails_early() { false; true; }; steps fails_early' "$work"

# The test runner

# runner COMMAND...: runs the command as a job with a time limit of $limit minutes.
runner() {
    PYTHONPATH=scripts/test python3 -c 'import sys; from test_runner import *
runner = Runner(10); runner.stage("stage", [Job("job", sys.argv[2:], float(sys.argv[1]))]); runner.finish()' "${limit:-10}" "$@"
}
cat > "$work/Planted.swift" << 'END'
import Testing
@Test func passes() {}
@Test(arguments: [1, 2]) func fails(number: Int) { #expect(number == 1) }
@Test func crashes() { fatalError() }
@main struct Main { static func main() async { await __swiftPMEntryPoint() as Never } }
END
swiftc -parse-as-library -o "$work/tests" "$work/Planted.swift"
tests=(env SWIFT_BACKTRACE=enable=no "$work/tests" --event-stream-version 0 --event-stream-output-path '{events}' --filter)
check "runner passes without a fault" has '1 passed, 0 failed' runner "${tests[@]}" passes
detects '1 passed, 1 failed' runner "${tests[@]}" 'passes|fails'
detects 'did not finish' runner "${tests[@]}" crashes
detects 'found no tests' runner "${tests[@]}" misspelled
detects 'exited with status 1' runner false
detects '0 passed, 1 failed' runner echo 'FAIL  but exits with 0'
limit=0.01 detects 'timed out' runner sleep 600
[ $failures = 0 ]
