#!/usr/bin/env bash
# test-suites.sh QUEUE [ARGUMENT...]: runs the integration test suites that no other worker has claimed, one at a time.
#
# test.sh starts several workers with the same QUEUE, an empty directory. A worker claims a suite by creating a subdirectory
# with the suite's name. The arguments are passed to each test run.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/.."
queue=${1:?expected a directory}
shift

tests=(.build/debug/stellarPackageTests.xctest --testing-library swift-testing --no-parallel)
suites=$("${tests[@]}" --list-tests | sed -nE 's/^IntegrationTests\.([A-Za-z0-9_]+).*/\1/p' | sort -u)
[ -n "$suites" ] || { echo "error: there are no integration tests" >&2; exit 1; }
# Long suites go first, so that all workers finish at about the same time.
long='Fault|Proxy|Database|Deploy|Shop|Tutorial|Guide|Port|Ending|Certificate|Attack|Healing|Volume|ImageBuild|Dashboard|Monitoring'
# Swift Testing's exit status if the arguments leave no test to run.
no_tests=69

failed=0
for suite in $(grep -E "$long" <<< "$suites") $suites; do
    mkdir "$queue/$suite" 2> /dev/null || continue
    # The leak checks cover the whole network namespace, so each suite runs in its own.
    unshare --net bash -c 'ip link set lo up && exec "$@"' - "${tests[@]}" --filter "^IntegrationTests\.$suite\b" "$@" ||
        [[ $? = "$no_tests" && $# -gt 0 ]] || failed=1
done
exit $failed
