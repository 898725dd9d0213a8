#!/usr/bin/env bash
# test-unit.sh [FILTER]: builds the tests and runs the unit tests (`make test-unit`). Needs no root.
#
# Leaves out integration tests, simulations and slow suites; `make test` runs those. Tests that need root or a program that
# is not installed are skipped. With FILTER, a regular expression, runs the matching tests of any kind instead.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/.."

scripts/swift-version.sh
swift build "${lean_build[@]}" --build-tests

tests=(.build/debug/stellarPackageTests.xctest --testing-library swift-testing --no-parallel)
[ $# = 0 ] || exec "${tests[@]}" --filter "$1"

not_unit='^(Integration|Simulation|GossipPeer)Tests\.'
# These start other programs, flood sockets or wait for real timeouts.
slow='\.(Interop[A-Za-z]*|Hostile[A-Za-z]*|Completion|LogFile|StoppedProcess|StoreExchangeDriver|SubnetClaimsProperty)Tests/'
# Use four processes, because many tests spend their time waiting. Each runs one test at a time, to keep the output readable.
daemon='^StellarDaemonTests\.'
network='^Stellar(RPC|Net|Gossip)Tests\.'

logs=$(mktemp -d)
trap 'kill $(jobs -p) 2> /dev/null || true; rm -rf "$logs"' EXIT
pids=()
start() {
    env --default-signal=INT,QUIT "${tests[@]}" --skip "$not_unit" --skip "$slow" "$@" < /dev/null > "$logs/${#pids[@]}" 2>&1 &
    pids+=($!)
}
start --filter "${daemon}[A-L]"
start --filter "${daemon}[^A-L]"
start --filter "$network"
start --skip "$daemon" --skip "$network"

failed=0
for index in "${!pids[@]}"; do
    wait "${pids[index]}" || failed=1
    grep -aE '^(✘|↳|✔ Test run with)' "$logs/$index" | grep -avE '^↳ (Testing Library|Target Platform)' || true
    # A crash leaves no summary.
    grep -aq 'Test run with' "$logs/$index" || tail -n 60 "$logs/$index"
done
exit $failed
