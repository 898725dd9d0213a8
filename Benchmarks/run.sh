#!/usr/bin/env bash
# run.sh: runs all benchmarks (`make bench`). The results are recorded in Docs/Internals/Benchmarks.md.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
cd "$root"
[ "$(id -u)" = 0 ] || fail "needs root for containers and network namespaces; run: sudo make bench"
scripts/build/packages.sh build run bench
quietly scripts/build/release.sh || fail "cannot build the release"
for builder in docker docker-classic podman buildah; do
    printf '\n== edit with %s\n' "$builder"
    Benchmarks/edit.sh $builder
done
for script in node create compare rolling folders apps sites cluster pull link overlay nat proxy idle volumes backups logs commands project stalls; do
    printf '\n== %s\n' "$script"
    "Benchmarks/$script.sh"
done
