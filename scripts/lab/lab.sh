#!/usr/bin/env bash
# lab.sh up [NODES]: builds debug binaries and starts a multi-node cluster on this machine, for manual testing with
# sctl (`make lab N=3`). Removes an earlier lab first.
# lab.sh servers COUNT: builds a release, and starts bare servers and a laptop with sctl (`make lab SERVERS=2`). See servers.sh.
# lab.sh clean: removes both labs, whatever state they are in (`make lab-clean`).
#
# LAB_FLAGS: extra flags for every `stellar server`
# LAB_CONTAINERD: each (one containerd per host, the default), shared or none
# STELLAR_PROGRAMS: a directory with stellar and sctl, to use instead of building them
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/../.."

fail() { echo "lab: $*" >&2; exit 1; }
[ "$(uname -s)" = Linux ] || fail "this needs Linux"
[ "$(id -u)" = 0 ] || fail "network namespaces and containers need root; run: sudo make lab"

# Only one instance may run at a time, or they would remove each other's hosts.
exec 8> /run/stellar-lab.lock
flock -n 8 || fail "another make lab or make lab-clean is running; wait for it to finish"

case ${1:-} in
    up)
        [[ ${2:-3} =~ ^[0-9]+$ ]] || fail "N must be a number of nodes, not '$2'"
        scripts/build/packages.sh build run demo
        STELLAR_TARGETS='stellar sctl stellar-log stellar-lab' scripts/build/debug.sh ${STELLAR_PROGRAMS:+--product stellar-lab} 8>&-
        # shellcheck disable=SC2086
        .build/debug/stellar-lab up --nodes "${2:-3}" --containerd "${LAB_CONTAINERD:-each}" ${LAB_FLAGS:-} 8>&-
        printf '\nmake lab-clean removes the lab.\n'
        ;;
    servers)
        [ -n "${STELLAR_PROGRAMS:-}" ] || scripts/build/release.sh stellar sctl 8>&-
        scripts/lab/servers.sh up "${2:-2}" 8>&-
        work=$(scripts/lab/servers.sh run pwd)
        release=$(scripts/lab/servers.sh release "${STELLAR_PROGRAMS:-bin}")
        quietly scripts/lab/servers.sh run sh -ec "curl -fsSL $release/install.sh | sh; apt-get install -y --no-install-recommends buildah" < /dev/null
        cat << END

The servers are running, without Stellar. To set up the first one:

    scripts/lab/servers.sh run            # opens a shell on the laptop
    sctl cluster init root@server1

The laptop shares $work with this machine. Copy your projects there; make lab-clean deletes the copies.
For the network and its faults, see scripts/lab/servers.sh --help. make lab-clean removes the lab.
END
        ;;
    clean)
        scripts/lab/servers.sh down
        [ -x .build/debug/stellar-lab ] || [ ! -e /var/lib/stellar-lab ] || scripts/build/debug.sh --product stellar-lab 8>&-
        [ ! -x .build/debug/stellar-lab ] || .build/debug/stellar-lab clean 8>&-
        rm -f /run/stellar-lab.lock
        ;;
    *) fail "usage: scripts/lab/lab.sh up [NODES] | servers COUNT | clean" ;;
esac
