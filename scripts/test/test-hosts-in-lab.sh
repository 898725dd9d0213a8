#!/usr/bin/env bash
# test-hosts-in-lab.sh [BINARIES]: runs test-hosts.sh on the laptop and two servers of servers.sh (`make soak`). Like the hosted
# workflow, it uses the script with one host and with two.
#
# BINARIES (default: bin) has release builds of stellar and sctl. KEEP=1 leaves the machines running.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/../.."
source scripts/test/journey-lib.sh
use_lab hosts "${1:-bin}"

start_lab 2
install_sctl
# The laptop can read only $work.
cp --parents scripts/lib.sh scripts/test/{journey-lib,test-hosts}.sh "$work"
install -D -t "$work/bin" "$bin/stellar" /bin/busybox
laptop scripts/test/test-hosts.sh sctl bin root@server1
laptop scripts/test/test-hosts.sh sctl bin root@server1 root@server2
