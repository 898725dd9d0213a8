#!/usr/bin/env bash
# soak.sh [MINUTES [FILTER]]: runs the long versions of the fault tests and the hostile client tests, one at a time,
# with release binaries. Each randomized test runs for MINUTES (10) and prints its seed if it fails. FILTER is a regular
# expression for test names. Without one, `test.py long` and the journeys of test-servers.sh, test-nat.sh,
# test-apps.sh, test-restore.sh and test-small-server.sh run too.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/../.."
[ "$(id -u)" = 0 ] || { echo "soak: needs root for network namespaces and containers; run: sudo make soak" >&2; exit 1; }
[[ $# = 0 || $1 =~ ^[1-9][0-9]*$ ]] || { echo "soak: SOAK must be a number of minutes, not '$1'" >&2; exit 1; }
scripts/build/packages.sh build run test
scripts/build/release.sh stellar sctl stellar-simulator
export STELLAR_WORDPRESS=$PWD/.build/wordpress/unpacked
rm -rf "$STELLAR_WORDPRESS"
scripts/test/app-packages.sh "$STELLAR_WORDPRESS"
export STELLAR_PROGRAMS=$PWD/bin
export STELLAR_REQUIRE=${STELLAR_REQUIRE-all}
[ $# = 0 ] || export STELLAR_SOAK=$1
status=0
[ $# -gt 1 ] || env -u STELLAR_SOAK scripts/test/test.py long || status=1
[ $# -gt 1 ] || for journey in installer lifecycle; do scripts/test/test-servers.sh $journey || status=1; done
[ $# -gt 1 ] || for journey in replace hidden relay; do scripts/test/test-nat.sh $journey || status=1; done
[ $# -gt 1 ] || scripts/test/test-apps.sh || status=1
[ $# -gt 1 ] || scripts/test/test-restore.sh || status=1
[ $# -gt 1 ] || scripts/test/test-small-server.sh || status=1
scripts/test/test.py soak "${@:2}" || status=1
exit $status
