#!/usr/bin/env bash
# test.sh [ARGUMENT...]: runs all checks and tests, using real containerd (`make test`). The arguments, such as
# `--skip TLSTests`, are passed to each test run.
#
# Needs root (network namespaces, containerd). STELLAR_REQUIRE lists the required capabilities (default: all). If one of them
# is missing, the suites that need it fail instead of being skipped.
#
# The proxy and compatibility tests also run with the newest Caddy, containerd and CNI plugins, and the compose
# loader is compared with Docker Compose. If those programs cannot be downloaded, that run is skipped, or fails with
# STELLAR_REQUIRE_NEWEST=1.
#
# A failed stage does not stop the run, unless it is the build. The output ends with a list of all failures and the totals.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/.."

[ "$(id -u)" = 0 ] || { echo "test: needs root for network namespaces and containers; run: sudo make test" >&2; exit 1; }
scripts/packages.sh build run test
scripts/swift-version.sh

export STELLAR_REQUIRE=${STELLAR_REQUIRE-all}

logs=$(mktemp -d)
queue=$(mktemp -d)
# Keep this directory outside the checkout, which the proxy's unprivileged user may be unable to read.
newest=$(realpath "$(mktemp -d)")
trap 'rm -rf "$logs" "$queue" "$newest"' EXIT
stages=0
skipped=0
failed=()
# The time limit for the whole run, in seconds. It is shorter than the 90 minutes that CI allows, so that a run that hangs
# still reports its results so far.
all_limit=$((80 * 60))

# begin MINUTES WHAT COMMAND...: starts a stage in the background. The time limit is generous, and is meant only to catch
# hangs. `timeout` also kills the command's child processes, which could otherwise keep the output open.
begin() {
    limit=$(($1 * 60))
    what=$2
    shift 2
    [ $((all_limit - SECONDS)) -gt "$limit" ] || limit=$((all_limit - SECONDS))
    if [ "$limit" -le 0 ]; then
        failed+=("$what (not started: the limit of $((all_limit / 60)) minutes is over)")
        return 1
    fi
    stages=$((stages + 1))
    log=$logs/$stages
    # `tail` needs the file.
    : > "$log"
    # Run in the background, so that the trap can stop the stage. The shell makes background commands ignore SIGINT and SIGQUIT,
    # so restore the defaults for the tests that send those signals.
    env --default-signal=INT,QUIT timeout --kill-after=30 "$limit" "$@" < /dev/null > "$log" 2>&1 &
    id=$!
}

# finish ID LOG LIMIT WHAT: streams a stage's output until the stage exits, and records any failure.
finish() {
    local id=$1 log=$2 limit=$3 what=$4 status=0
    printf '\n== %s\n' "$what"
    tail -n +1 -f --pid="$id" "$log"
    wait "$id" || status=$?
    [ $status != 0 ] || return 0
    [ $status != 124 ] || what+=" (stopped after $((limit / 60)) minutes)"
    failed+=("$what")
    return 1
}

# stage MINUTES WHAT COMMAND...: runs a stage.
stage() {
    local id log limit what
    begin "$@" && finish "$id" "$log" "$limit" "$what"
}

trap 'kill $(jobs -p) 2> /dev/null; wait; exit 130' INT TERM

# Prints the logs with one event per line. A Swift Testing event can start in the middle of a line, because a NUL in a test
# argument cuts off the previous line and its newline. `LC_ALL=C` is needed because arguments can be invalid UTF-8.
events() { cat "$logs"/* | tr -d '\0' | LC_ALL=C sed -E 's/(◇|✔|✘|➜) (Test|Suite) /\n&/g'; }
# Individual test results come from Swift Testing events, and from the `ok` and `FAIL` lines of the scripts.
passed_tests() { events | grep -aE '^(✔ Test |ok  )' | grep -avcE '^✔ Test run with [0-9]+ tests?' || true; }
failed_tests() { events | grep -aE '^(✘ Test .* failed after |FAIL )' | grep -avE '^✘ Test run with [0-9]+ tests?' || true; }
# Lists the tests that started but never finished. A crash or timeout stopped them before they could record an issue.
unfinished_tests() {
    LC_ALL=C comm -23 \
        <(events | LC_ALL=C sed -nE 's/^◇ Test (.*) started\.$/\1/p' | grep -avE '^(run$|case passing )' | LC_ALL=C sort -u) \
        <(events | LC_ALL=C sed -nE 's/^(✔|✘) Test (.*) (passed|failed) after .*/\2/p' |
            LC_ALL=C sed -E 's/ with [0-9]+ test cases?$//' | LC_ALL=C sort -u)
}
# Prints all failures with their details.
issues() {
    events | awk '/^(✘|FAIL|error:)/ {left = /Caught error/ ? 20 : 0; show = 1; print; next}
        /^(◇|✔|➜)/ {left = 0} left-- > 0 || show && /^(↳|  )/ {print; next} {show = 0}' |
        grep -avE '^✘ (Test run with|Suite) ' || true
    unfinished_tests | sed -n '1,40s/^/did not end: /p'
}

summary() {
    local count
    count=$(failed_tests | wc -l)
    if [ ${#failed[@]} -gt 0 ]; then
        printf '\n== failures\n'
        issues
        printf 'failed: %s\n' "${failed[@]}"
        [ "$count" -ge ${#failed[@]} ] || count=${#failed[@]}
    fi
    [ "$skipped" = 0 ] || printf '\n%s skipped: the newest Caddy, containerd and CNI plugins are not available\n' "$skipped"
    printf '\nall stages took %s minutes\n%s passed, %s failed\n' $(((SECONDS + 59) / 60)) "$(passed_tests)" "$count"
    [ ${#failed[@]} = 0 ]
}

# The download is network-bound, so run it during the build.
begin 10 "download of the newest Caddy, containerd and CNI plugins" scripts/newest-programs.sh "$newest" || true
download=("$id" "$log" "$limit" "$what")
# No later stage can run without the build.
stage 45 "build" swift build "${lean_build[@]}" --build-tests || { wait; summary; exit 1; }
stage 5 "download of axe-core" scripts/fetch-axe.sh || true
stage 5 "no full Foundation" \
    scripts/check-foundation.sh .build/debug/stellar .build/debug/sctl .build/debug/stellar-log || true
begin 15 "the package" scripts/test-package.sh || true
package=("$id" "$log" "$limit" "$what")
stage 15 "the demo" scripts/test-demo.sh .build/debug || true
finish "${package[@]}" || true
has_newest=true
if ! finish "${download[@]}"; then
    has_newest=false
    [ "${STELLAR_REQUIRE_NEWEST-}" = 1 ] || unset 'failed[-1]'
fi
# The integration tests mostly wait, so five of them run at a time. The other stages run meanwhile at a low priority, so that
# they do not delay the daemons and containers under test.
in_own_network=(unshare --net bash -c 'ip link set lo up && exec "$@"' -)
beside=(nice -n 19)
# Run one test at a time. Suites start containerd, Python or thousands of connections, so five hundred concurrent tests would
# time out on two cores. Tests must not rely on this, and must also pass in parallel.
#
# Run the test binary directly. Concurrent `swift test` commands all write the package description, and a command that reads
# it half-written finds no tests.
export NO_COLOR=1
tests=(.build/debug/stellarPackageTests.xctest --testing-library swift-testing --no-parallel)
with_newest='^IntegrationTests\.(Proxy[A-Za-z]*|CertificateOrder|NewestPrograms|Compatibility)Tests|^StellarDaemonTests\.ProxyConfigurationTests'
with_newest+='|^StellarComposeTests\.ComposeOracleTests'
# The run with the newest programs shares a lock with the first worker, so that they do not run at the same time.
in_turn=(flock --close "$newest")
integration=()
if $has_newest; then
    begin 60 "integration tests: proxy and compatibility, with the newest programs" \
        "${in_turn[@]}" env STELLAR_NEWEST="$newest" PATH="$newest/usr/bin:$PATH" \
        "${in_own_network[@]}" "${tests[@]}" --filter "$with_newest" "$@" || true
    integration+=("$id" "$log" "$limit" "$what")
    # Wait until this run holds the lock. Otherwise the first worker could take it, and this run would be left until the end.
    while kill -0 "$id" 2> /dev/null && flock --nonblock "$newest" true; do sleep 0.1; done
else
    skipped=$("${tests[@]}" --list-tests | grep -cE "$with_newest") || true
fi
for worker in 1 2 3 4 5; do
    begin 60 "integration tests: worker $worker" "${in_turn[@]}" scripts/test-suites.sh "$queue" "$@" || true
    integration+=("$id" "$log" "$limit" "$what")
    in_turn=()
done
# Deterministic hashing fixes the iteration order of sets, so that a seed reproduces a run (Docs/Internals/Testing.md).
begin 60 "simulations" "${beside[@]}" env SWIFT_DETERMINISTIC_HASHING=1 "${tests[@]}" --filter '^SimulationTests\.' "$@" || true
simulations=("$id" "$log" "$limit" "$what")
stage 20 "format" "${beside[@]}" scripts/format.sh --lint || true
stage 20 "house rules" "${beside[@]}" scripts/tidy.sh || true
stage 20 "the embedding example" "${beside[@]}" scripts/test-embedding.sh || true
stage 30 "types, as the release build checks them" "${beside[@]}" scripts/check-release.sh || true
stage 20 "documentation" "${beside[@]}" scripts/docs.sh || true
stage 10 "reference documentation" "${beside[@]}" scripts/generate-reference.py --check || true
for ((i = 0; i < ${#integration[@]}; i += 4)); do finish "${integration[@]:i:4}" || true; done
# The remaining tests run last, because some are timing-sensitive and would be starved of CPU by the other stages. The gossip
# interoperability tests mostly wait for failure detection.
begin 30 "gossip with other implementations" "${tests[@]}" --filter '^GossipPeerTests\.' "$@" || true
peer_tests=("$id" "$log" "$limit" "$what")
# Split the rest into two parallel runs. Most of these tests also wait, so two cores are enough.
daemon='^(StellarDaemon|StellarRPC|StellarAPI|StellarCore|Sctl)Tests\.'
begin 40 "tests of daemon, API and sctl" "${tests[@]}" --filter "$daemon" "$@" || true
daemon_tests=("$id" "$log" "$limit" "$what")
stage 40 "all other tests (required: ${STELLAR_REQUIRE:-nothing})" \
    "${tests[@]}" --skip '^(Integration|Simulation|GossipPeer)Tests\.' --skip "$daemon" "$@" || true
finish "${daemon_tests[@]}" || true
finish "${peer_tests[@]}" || true
finish "${simulations[@]}" || true
summary
