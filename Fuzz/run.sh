#!/usr/bin/env bash
# run.sh [SECONDS [TARGET...]]: fuzzes each TARGET (default: all) for SECONDS (30), one per core (`make fuzz`). Each starts from
# Seeds/TARGET and from the inputs that failed in the past, in FailCases/TARGET. With 0 seconds, it only replays those. New
# failing inputs are saved in FailCases.
#
# Set FUZZ_BIN to the path of a StellarFuzz binary to skip building it.
set -euo pipefail
source "$(dirname "$0")/../scripts/lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")"
fail() { echo "fuzz: $*" >&2; exit 2; }
export seconds=${1:-30}
[[ $seconds =~ ^[0-9]+$ ]] || fail "expected a number of seconds, not '$seconds'"
shift || true

if [ -z "${FUZZ_BIN:-}" ]; then
    ../scripts/build/packages.sh build unit
    echo "fuzz: building, which takes several minutes the first time"
    # The flag also instruments the libraries for coverage.
    STELLAR_TARGETS=StellarFuzz BUILD_DIRECTORY=.build-fuzz quietly ../scripts/build/debug.sh -Xswiftc -sanitize=fuzzer
    export FUZZ_BIN=$PWD/../.build-fuzz/debug/StellarFuzz
fi
targets=$(env -u FUZZ_TARGET "$FUZZ_BIN")
for target in "$@"; do grep -qxF "$target" <<< "$targets" || fail "unknown target '$target'; the targets are:" $targets; done
# Otherwise the Swift runtime handles a crash signal before libFuzzer can save the input.
export SWIFT_BACKTRACE=enable=no

FUZZ_TLS=$(mktemp -d)
export FUZZ_TLS
trap 'rm -rf "$FUZZ_TLS"' EXIT
quietly openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -subj /CN=localhost \
    -keyout "$FUZZ_TLS/c.key" -out "$FUZZ_TLS/c.pem"

fuzz() {
    local log=.corpus/$1.log inputs=(".corpus/$1" "FailCases/$1") limit=-max_total_time=$seconds
    mkdir -p "${inputs[@]}"
    [ ! -d "Seeds/$1" ] || inputs+=("Seeds/$1")
    [ "$seconds" -gt 0 ] || limit=-runs=0
    if FUZZ_TARGET=$1 timeout --foreground --kill-after=10 $((seconds + 600)) "$FUZZ_BIN" "$limit" -max_len=4096 -timeout=10 \
        -rss_limit_mb=1024 -artifact_prefix="FailCases/$1/" "${inputs[@]}" > "$log" 2>&1; then
        echo "ok    fuzz: $1: $(sed -n 's/^Done //p' "$log")"
    else
        echo "FAIL  fuzz: $1: see Fuzz/$log, and the input in Fuzz/FailCases/$1"
        return 1
    fi
}
export -f fuzz
xargs -n 1 -P "$(nproc)" bash -c 'fuzz "$1"' - <<< "${*:-$targets}" || exit 1
