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
export STELLAR_BUILD=$checkout/$STELLAR_BUILD
[ ! -e "$checkout/.build/tidy" ] || cp -p "$checkout/.build/tidy" .build
git init -q
git add --all

# detects TEXT COMMAND...: expects the command to fail and print TEXT, and then removes the fault.
detects() {
    check "${2##*/} reports \"$1\"" refused "$@"
    git checkout -q .
    git clean -qdf
}

# The API check, on a small package, because it builds the package twice.

mkdir -p "$work/api/Sources/Library"
cp -r scripts "$work/api"
pushd "$work/api" > /dev/null
printf '%s\n' '// swift-tools-version: 6.2' 'import PackageDescription' 'let package = Package(' \
    'name: "p", products: [.library(name: "Library", targets: ["Library"])], targets: [.target(name: "Library")])' > Package.swift
printf '%s\n' 'public func shown() {}' 'package protocol Hidden {}' 'public struct Kept: Hidden { package var a = 1 }' \
    'extension Int { package var b: Int { 1 } }' > Sources/Library/Library.swift
git init -q && git add . && git -c user.name=test -c user.email=test@localhost commit -qm release
check "check-api.sh fails in a clone that lacks the previous release" refused 'git fetch --unshallow' scripts/lint/check-api.sh
sed -i "s/^commit=.*/commit=$(git rev-parse HEAD)/" scripts/test/previous-release.sh
printf '%s\n' 'package func shown() {}' 'public struct Kept {}' 'public func added() {}' > Sources/Library/Library.swift
check "check-api.sh reports a function that is no longer public" refused 'func shown() has been removed' scripts/lint/check-api.sh
echo 'API breakage: func shown() has been removed' > scripts/lint/allowed-api-breaks.txt
check "check-api.sh accepts an allowed break, and ignores package symbols" scripts/lint/check-api.sh
popd > /dev/null

# The project's rules. Most source files are left out, to make the many runs quick.

git rm -qf --cached 'Sources/*.swift' 'Tests/*.swift' 'Tools/*.swift'
git add Sources/StellarCore/AppFile/AppFile.swift Sources/Internal/Daemon/StellarDaemon/{Apps/DryRun,API/JobService}.swift Tests/StellarAPITests
printf '%s\n' '*.swift' '!Planted.swift' > .git/info/exclude

# rule TEXT DIRECTORY CODE
rule() {
    printf '%s\n' "$3" > "$2/Planted.swift"
    detects "$1" scripts/lint/tidy.sh
}
lines() { seq -f '    _ = %g' "$1"; }

daemon=Sources/Internal/Daemon/StellarDaemon
check "tidy.sh passes without a fault" scripts/lint/tidy.sh
rule 'full Foundation' Sources/StellarNet 'import Foundation'
rule 'full Foundation' Tests '@preconcurrency private import struct Foundation.URL  // A comment'
rule 'justify each trap' Sources/StellarNet 'let value = try! read()'
rule 'too small for a vector' Sources/StellarNet 'let sum: SIMD4<UInt64> = .zero'
rule 'finish it' Sources/StellarNet '// TODO: this'
rule 'use ProcFile' Sources/StellarNet 'let text = files.contents(atPath: "/proc/mounts")'
rule 'a combining mark' Sources/StellarNet 'let parts = path.split(separator: "/")'
rule 'machine speed' Tests 'try await eventually(within: .seconds(2)) { true }'
rule 'prints no values' Tests '#expect(try await node.run("ps").status == 0)'
rule 'use invariant' Sources/StellarNet 'assert(count > 0)'
rule 'over 700 lines' Sources/StellarNet "$(lines 701)"
rule 'StellarCore imports nothing' Sources/StellarCore 'import Dispatch'
rule 'StellarPlanning imports only' Sources/Internal/Daemon/Control/StellarPlanning 'import StellarStore'
rule 'higher folder' Sources/Internal/Daemon/Control/StellarState 'package import StellarProxy'
rule 'higher folder' Sources/Internal/Sctl/StellarCLI 'import StellarSystem'
rule 'StellarPlanning has no async' Sources/Internal/Daemon/Control/StellarPlanning 'func load() async {}'
rule 'special-case the local node' $daemon/Apps 'let isLocal = node.isSelf'
rule 'long has 71 lines' Sources/StellarNet "func long() {"$'\n'"$(lines 69)"$'\n}'
echo 'let  value=1' > Sources/Planted.swift
detects '[Spacing]' scripts/lint/format.sh --lint
detects 'found no' env GIT_DIR=/nonexistent scripts/lint/tidy.sh
git rm -qf --cached '*.sh'
printf '%s\n' '*.sh' '!planted.sh' >> .git/info/exclude
printf '#!/bin/sh\ncd /nowhere\n' > planted.sh
detects SC2164 scripts/lint/check-shell.sh

# planted FILE CODE TEXT
planted() {
    printf '%s\n' "$2" > "$1"
    detects "$3" scripts/lint/check-scripts.sh
}
planted Tests/planted.py 'import os' F401
planted scripts/planted.py $'def double(x):\n    return 2 * x' no-untyped-def
planted Dashboard/planted.js 'planted(window?.name);' no-undef
printf 'def double(x):\n    return 2 * x\n' > Tests/planted.py
printf 'def double(x: int) -> int:\n    return 2 * x\n' > scripts/planted.py
echo 'export const name = window?.name ?? 1;' > Dashboard/planted.js
check "check-scripts.sh accepts clean files, and a test without annotations" scripts/lint/check-scripts.sh
git clean -qdf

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

# plan CODE ARGUMENT...: runs Python code that uses `runner`, and then prints the summary.
plan() {
    PYTHONPATH=scripts/test python3 -c "from test_runner import *; runner = Runner(Path('$work/logs')); $1; runner.finish()" "${@:2}"
}
# runner COMMAND...: runs the command as a job with a time limit of $limit minutes.
runner() { plan "runner.stage_with_reruns('stage', [Job('job', sys.argv[1:], ${limit:-10})])" "$@"; }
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
detects 'no test ran' runner true
detects 'exited with status 1' runner false
detects '0 passed, 1 failed' runner echo 'FAIL  but exits with 0'
limit=0.01 detects 'timed out' runner sleep 600
# flaky COUNT OUTPUT [FIELDS]: runs jobs that print OUTPUT and fail, and that pass the second time.
flaky() {
    plan "runner.stage_with_reruns('stage', [Job(f'job{n}', [*sys.argv[1:], f'$(mktemp -d -p "$work")/{n}'], ${3:-}) for n in range($1)])" \
        sh -c 'if mkdir "$1"; then echo "$0"; exit 1; fi; echo "ok    second"' "$2"
}
check "two flaky jobs pass with their first output" has $'FLAKY  job1: exited with status 1\n    first output' flaky 2 'first output'
detects '3 suites are FLAKY' flaky 3 'first output'
detects '3 suites are FLAKY' flaky 1 $'FAIL  Target.A/a\nFAIL  Target.B/b\nFAIL  Target.C/c'
detects 'a process crashed' flaky 1 'Store.swift:1: Fatal error: an invariant does not hold'
detects 'it checks data' flaky 1 'a row is missing' checks_data=True
detects '1 passed, 1 failed' plan 'runner.stage("a", [Job("a", ["false"])]); runner.stage("b", [Job("b", ["echo", "ok    b"])])'
detects 'another test run' flock .build scripts/test/test.py only NoSuchSuite

# soak BUILD: runs three jobs. The second fails, and the third interrupts the first run.
soak() {
    plan "runner.resume('soak', [Job(name, ['sh', '-c', sys.argv[1], name, str(os.getpid())]) for name in 'abc'], Path('$work/$1'))" "
        printf \$0 >> $work/ran
        case \$0 in b) exit 1 ;; c) if mkdir $work/interrupted; then kill \$1; sleep 600; fi ;; esac
        echo 'ok    done'"
}
detects '0 of 3 jobs' soak one
detects '2 passed, 1 failed' soak one
detects '0 of 3 jobs' soak two
check "the soak repeats only an interrupted job, or all for a new build" grep -x abccabc "$work/ran"
check "a suite cannot see other processes" refused 'No such process' scripts/test/isolate.sh sh -c "kill -0 $$"
check "a suite's mounts do not reach the host" sh -c "mkdir $work/a && scripts/test/isolate.sh mount -t tmpfs none $work/a && rmdir $work/a"
check "root's tests do not run outside their namespaces" has 'skipped: "needs isolation' env -u STELLAR_REQUIRE \
    "$STELLAR_BUILD/stellarPackageTests.xctest" --testing-library swift-testing --filter IntegrationTests.StoreFaultTests

# Downloads

download() (
    # shellcheck disable=SC2317 # retry calls it.
    sleep() { :; }
    retry sh -c 'echo >> "$0"; [ "$(wc -l < "$0")" = "$1" ]' "$(mktemp -p "$work")" "$1"
)
check "a download that fails twice succeeds" download 3
detects 'the download failed' download 4

# CI's cache. This `make` reports what it finds, and leaves a build behind.

program make '[ "$2" != --directory ] || cd "$3"
    echo "in $PWD: $(cat .build/product 2> /dev/null || echo no build), $(cat source) $(find source -newer .build/product 2> /dev/null)"
    ls stray bin 2> /dev/null; mkdir -p .build/test-logs bin; touch stray .build/test-logs/log; echo build > .build/product; ! grep -q broken source'
program swift 'echo Swift version 6.3'
cache=$work/cache/stellar
ci() { PATH=$work/bin:$PATH STELLAR_CI_CACHE=$work/cache .ci/run; }
prints() { diff <(echo "$1") <("${@:2}" | grep -v '^ci: '); }
echo one > source
check "CI starts without a build" prints "in $cache: no build, one " ci
touch source
check "CI keeps its build, and nothing else" prints "in $cache: build, one " ci
echo two > source
touch -d 2001-01-01 source
check "a changed file is newer than the build, whatever its date" prints "in $cache: build, two source" ci
echo broken > source
check "CI fails if the tests do, and keeps their logs" sh -c "$(declare -f ci); work=$work; ! ci && rm .build/test-logs/log"
echo two > source
echo damaged > "$cache/.build/product"
check "CI drops a damaged build" has 'no build' ci
program swift 'echo Swift version 6.4'
check "CI drops the build of another toolchain" has 'no build' ci
echo '# A flag' >> scripts/build/release.sh
check "CI drops a build with other flags" has 'no build' ci
check "CI leaves a cache that is in use alone" has "in $PWD: no build" flock "$work/cache" bash -c "$(declare -f ci); work=$work; ci"
[ $failures = 0 ]
