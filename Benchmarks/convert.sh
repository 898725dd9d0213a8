#!/usr/bin/env bash
# convert.sh [PROJECT [ROUNDS]]: compares the run time of `sctl convert` with that of `docker-compose config`.
#
# PROJECT is a directory with a compose file (default: Examples/shop), and ROUNDS defaults to 21. Docker Compose is downloaded
# from Debian's testing suite, unless STELLAR_COMPOSE is the path of a docker-compose binary.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
prepare
trap 'rm -rf "$work"' EXIT
compose=${STELLAR_COMPOSE-}
if [ -z "$compose" ]; then
    quietly "$root/scripts/test/newest-programs.sh" "$work" || fail "cannot download Docker Compose"
    compose=$(find "$work" -type f -name docker-compose -perm -u+x -print -quit)
fi
cd "${1:-$root/Examples/shop}"

ours=() theirs=()
for ((round = 0; round < ${2:-21}; round++)); do
    t0=$(now_ms); quietly "$bin/sctl" convert; t1=$(now_ms)
    quietly "$compose" config; t2=$(now_ms)
    ours+=($((t1 - t0))) theirs+=($((t2 - t1)))
done
printf 'sctl convert %s ms   docker-compose config %s ms   ratio %s\n' \
    "$(median "${ours[@]}")" "$(median "${theirs[@]}")" "$(paired "${ours[*]}" "${theirs[*]}")"
