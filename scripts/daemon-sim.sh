#!/usr/bin/env bash
# daemon-sim.sh [SEEDS [--rollouts|--volumes]]: builds the release and simulates a cluster of whole daemons for each seed, on all processors.
#
# SEEDS are numbers and ranges: 7,9,100-200. Without them it takes 64 new ones. With --rollouts each seed has 20 short schedules of
# rollouts, splits and kills. With --volumes it has 20 of volume commands, partitions, crashes and lost disks.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/.."
quietly scripts/release.sh
first=$(((RANDOM << 15) + RANDOM))
ranges=${1:-$first-$((first + 63))}
[[ $ranges =~ ^[0-9]+(-[0-9]+)?(,[0-9]+(-[0-9]+)?)*$ ]] || { echo "$0: '$ranges' is not a list of seeds such as 7,9,100-200" >&2; exit 1; }
# The tasks of a crashed daemon never end and keep their memory, so each process takes some seeds only.
for range in ${ranges//,/ }; do seq "${range%-*}" "${range#*-}"; done | xargs -n 100 | tr ' ' , |
    xargs -n 1 -P "$(nproc)" bin/stellar-simulator "${@:2}" --seeds
