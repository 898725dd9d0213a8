#!/usr/bin/env bash
# test-maintenance.sh [BINARIES]: runs the commands of Examples/postgres-upgrade and Examples/patching on two servers of
# servers.sh, and checks that the tutorial's app keeps its rows (`make soak`). PostgreSQL 17 needs micromamba.
#
# BINARIES (default: bin) has release builds of stellar and sctl. KEEP=1 leaves the machines running.
# To run some functions of this script on them, set SERVERS_DIR and STEPS='A B'.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/../.."
source scripts/test/journey-lib.sh
use_lab maintenance "${1:-bin}"

query() { sctl exec db psql -U postgres -Atc "$1"; }

# follow EXAMPLE HEADING: runs the commands below a heading of its README on the laptop.
follow() {
    local commands
    commands=$(awk -v heading="## $2" '/^## / {inside = $0 == heading} inside && sub(/^\$ /, "")' "Examples/$1/README.md")
    laptop timeout 600 bash -exc "${commands:?Examples/$1 has no commands below $2}"
}

# works_on MAJOR: checks the database's version, and that the site has every row and accepts another.
works_on() {
    has "PostgreSQL $1." query 'SELECT version()'
    sign 1 "guest-$EPOCHREALTIME"
    has_every_guest 1
}

# A system container exits instead of restarting.
is_off() { refused 'is off' "$machines" console 2 true; }
shut_down() {
    # The server may close the connection first.
    follow patching Reboot || [ $? = 255 ]
    eventually is_off
}

runs_the_tutorials_app_on_15() {
    push debian:12-slim postgres:15
    push_as postgres-17 postgres:17
    install_sctl buildah
    sctl cluster init root@server1 --name node-0
    sctl node add root@server2 --name node-1
    write_tutorial
    sed -i s/postgres:17/postgres:15/ "$work/compose.yaml"
    sctl volumes create guestbook.data --node node-1
    sctl deploy
    eventually guestbook 1
    works_on 15
}

recovers_from_a_changed_tag() {
    sed -i s/postgres:15/postgres:17/ "$work/compose.yaml"
    refused 'database files are incompatible with server' sctl deploy
    works_on 15
    follow postgres-upgrade 'If you changed only the tag'
    works_on 15
}

upgrades_and_goes_back() {
    follow postgres-upgrade Upgrade
    works_on 17
    follow postgres-upgrade 'Go back'
    # Only the new volume has the last row.
    sed -i '$d' "$SERVERS_DIR/acknowledged"
    works_on 15
}

upgrades_again() {
    follow postgres-upgrade Upgrade
    follow postgres-upgrade 'Delete the old data'
    sctl deploy
    works_on 17
}

installs_updates_without_a_restart() {
    local started
    on 2 'ctr tasks list -q | grep guestbook.db'
    started=$(query 'SELECT pg_postmaster_start_time()')
    follow patching 'Install updates'
    # The lab has no newer packages.
    on 2 'apt-get install -y --reinstall containerd runc nftables && systemctl restart containerd'
    has_every_guest 1
    eventually has "$started" query 'SELECT pg_postmaster_start_time()'
    works_on 17
}

reboots_with_the_database() {
    shut_down
    "$machines" boot 2
    follow patching 'Check the result'
    works_on 17
    has 'database system was shut down' sctl logs -n 5 db
}

serves_during_a_reboot_after_a_drain() {
    follow patching 'Move the apps away'
    shut_down
    works_on 17
    "$machines" boot 2
    follow patching 'Check the result'
    works_on 17
    eventually has_every_guest 2
}

journey() {
    steps runs_the_tutorials_app_on_15 recovers_from_a_changed_tag upgrades_and_goes_back upgrades_again \
        installs_updates_without_a_restart reboots_with_the_database serves_during_a_reboot_after_a_drain
}

start_lab 2
run_journey journey
