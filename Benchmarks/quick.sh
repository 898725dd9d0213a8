#!/usr/bin/env bash
# quick.sh [--record]: measures the main ratios in about ten minutes, and compares them with those in ratios.tsv
# (`make bench-quick`). It fails if one is clearly worse. With --record, it replaces them and redraws the chart in Docs/Internals.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
cd "$root"
[[ $# = 0 || $* = --record ]] || fail "unknown argument '$*'; see --help"
[ "$(id -u)" = 0 ] || fail "needs root for containers and network namespaces; run: sudo make bench-quick"
scripts/build/packages.sh build run bench
[ -n "${STELLAR_BIN:-}" ] || quietly scripts/build/release.sh stellar sctl || fail "cannot build the release"
BENCH_RATIOS=$(mktemp)
export BENCH_RATIOS
trap 'rm "$BENCH_RATIOS"' EXIT
Benchmarks/edit.sh docker local
Benchmarks/create.sh 15 0
Benchmarks/pull.sh 5
Benchmarks/proxy.sh 12 2
Benchmarks/compare.sh 3 compose
echo
/usr/bin/python3 Benchmarks/ratios.py "$@" < "$BENCH_RATIOS"
