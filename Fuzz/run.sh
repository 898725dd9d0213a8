#!/usr/bin/env bash
# run.sh [SECONDS [TARGET...]]: fuzzes each TARGET (default: all) for SECONDS (60). First replays the inputs that failed in
# the past, from FailCases/TARGET. Saves new failing inputs there, and exits with status 1 if any input fails.
#
# Set FUZZ_BIN to the path of a StellarFuzz binary to skip building it.
set -euo pipefail
source "$(dirname "$0")/../scripts/lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")"
seconds=${1:-60}
shift || true
[ $# -gt 0 ] || set -- access appfile apprecords archive cni compose cron deframer dns files gateway headers host http2 interpolation keyring log lzw netlink packet protobuf proxy registry request response scenario secrets spec store stream tables text timeout \
    timezone tls values volumes yaml

# gold cannot link the coverage tables of the sanitizer; lld can.
if [ -z "${FUZZ_BIN:-}" ]; then
    build=(swift build --package-path . -Xswiftc -sanitize=fuzzer -Xswiftc -use-ld=lld)
    quietly "${build[@]}"
    FUZZ_BIN=$("${build[@]}" --show-bin-path 2> /dev/null)/StellarFuzz
fi
bin=$FUZZ_BIN
# Otherwise the Swift runtime handles a crash signal before libFuzzer can save the input.
export SWIFT_BACKTRACE=enable=no

FUZZ_TLS=$(mktemp -d)
export FUZZ_TLS
trap 'rm -rf "$FUZZ_TLS"' EXIT
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -subj /CN=localhost \
    -keyout "$FUZZ_TLS/c.key" -out "$FUZZ_TLS/c.pem" 2> /dev/null

failed=0
for target in "$@"; do
    export FUZZ_TARGET=$target
    mkdir -p ".corpus/$target" "FailCases/$target"
    cases=$(find "FailCases/$target" -type f ! -name .gitkeep)
    if [ -n "$cases" ] && ! "$bin" $cases > ".corpus/$target.log" 2>&1; then
        echo "$target: an input of Fuzz/FailCases/$target fails again; see Fuzz/.corpus/$target.log"
        failed=1
        continue
    fi
    if [ "$seconds" -gt 0 ]; then
        if ! "$bin" -max_total_time="$seconds" -max_len=4096 -timeout=10 -rss_limit_mb=1024 -artifact_prefix="FailCases/$target/" \
            ".corpus/$target" $([ -d "Seeds/$target" ] && echo "Seeds/$target") > ".corpus/$target.log" 2>&1; then
            echo "$target: an input fails; it is in Fuzz/FailCases/$target; see Fuzz/.corpus/$target.log"
            failed=1
            continue
        fi
    fi
    echo "$target: $(grep -E '^Done' ".corpus/$target.log" | tail -1)"
done
exit $failed
