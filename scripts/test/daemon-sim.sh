#!/usr/bin/env bash
# daemon-sim.sh [SEEDS [--rollouts|--volumes|--backups|--growth|--sites]]: simulates a cluster of daemons for each seed, using a
# release build and all cores.
# SEEDS is a list of numbers and ranges, such as 7,9,100-200 (default: 64 new seeds). With --rollouts, each seed runs 20
# short schedules of rolling updates, network partitions and crashes. With --volumes, it runs 20 schedules of volume
# commands, partitions, crashes and lost disks. With --backups, it runs a year of deploys, backups, restores and undos.
# With --growth, it adds nodes at several sites, and gives commands on both sides of partitions.
# With --sites, it runs one project at sites that go offline, with deploys, rollbacks, secrets, restores and cluster restores.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/../.."
quietly scripts/build/release.sh stellar-simulator
export STELLAR_CHECK_INVARIANTS=1
first=$(((RANDOM << 15) + RANDOM))
ranges=${1:-$first-$((first + 63))}
[[ $ranges =~ ^[0-9]+(-[0-9]+)?(,[0-9]+(-[0-9]+)?)*$ ]] || { echo "$0: '$ranges' is not a list of seeds such as 7,9,100-200" >&2; exit 1; }
# The tasks of a crashed simulated daemon never finish or free their memory, so each process runs at most 100 seeds.
for range in ${ranges//,/ }; do seq "${range%-*}" "${range#*-}"; done | xargs -n 100 | tr ' ' , |
    xargs -n 1 -P "$(nproc)" bin/stellar-simulator "${@:2}" --seeds
