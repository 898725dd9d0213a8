#!/usr/bin/env bash
# test-restore.sh [BINARIES]: runs the tutorial's app on three servers of servers.sh, and backs it up to S3. It then destroys the
# servers and the laptop, and restores the site on a new server from a new laptop. That server then loses its store (`make soak`).
#
# BINARIES (default: bin) has release builds of stellar and sctl. KEEP=1 leaves the machines running.
# To run some functions of this script on them, set SERVERS_DIR and STEPS='A B'.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/../.."
source scripts/test/journey-lib.sh
use_lab restore "${1:-bin}"

location=s3:http://server5:9400/backups/guestbook

starts_the_storage() { start_s3 5; }

runs_the_tutorials_app() {
    push debian:12-slim postgres:17
    install_sctl buildah
    sctl cluster init root@server1 --name node-0
    for number in 1 2; do sctl node add root@server$((number + 1)) --name node-$number; done
    write_tutorial
    sctl volumes create guestbook.data --node node-1
    sctl deploy
    for number in 1 2 3; do
        eventually guestbook $number
        for guest in {1..10}; do sign $number "guest-$number-$guest"; done
    done
    has_every_guest 1
    sctl access grant alice --role deploy > "$SERVERS_DIR/alice.login"
}

backs_up_twice() {
    with_credentials sctl backups setup $location
    sctl backups run
    # This row is in neither the first backup nor the standby copy.
    sctl volumes copy guestbook.data --to node-2
    sign 1 Ada
    sctl backups run
}

keeps_the_context_after_a_refused_restore() {
    refused 'still runs' with_credentials sctl cluster init root@server5 --restore $location
    refused 'commands still go to the context node-0' with_credentials sctl cluster init root@server5 --restore $location
    has guestbook sctl apps list
}

loses_every_machine() {
    for number in 1 2 3; do "$machines" destroy $number; done
    find "$work" -mindepth 1 ! -name output -delete
    "$machines" new-laptop
    install_sctl
    on 4 '! command -v stellar && ! command -v restic'
}

restores_with_one_command() { with_credentials sctl cluster init root@server4 --restore $location; }

# DNS still points to server1, so server4 cannot order a certificate and has to use the restored one.
serves_every_row() {
    eventually guestbook 4
    has_every_guest 4
}

accepts_new_rows() {
    sign 4 Grace
    has_every_guest 4
}

accepts_an_old_login() {
    "$machines" run sctl login --name alice --addr 203.0.113.10 - < "$SERVERS_DIR/alice.login"
    has Grace sctl --context alice exec guestbook.db -- psql -U postgres -c 'TABLE guests'
    refused admin sctl --context alice access grant bob --role view
}

repairs_an_empty_store() {
    sctl backups run
    sign 4 Edsger
    on 4 'systemctl stop stellar; rm -f /var/lib/stellar/stellar.db-*; : > /var/lib/stellar/stellar.db; systemctl start stellar || true'
    eventually on 4 'journalctl -u stellar | grep -q "Containers were left running"'
    refused 'nothing was changed' with_credentials sctl cluster init root@server4 --restore $location-typo
    on 4 '[ -e /var/lib/stellar/last-write ] && ! systemctl -q is-active stellar'
    with_credentials sctl cluster init root@server4 --restore $location
    serves_every_row
}

waits_for_its_data_directory() {
    on 4 'systemctl stop stellar; mv /var/lib/stellar /var/lib/unmounted; systemctl start stellar || true'
    eventually on 4 'journalctl -u stellar | grep -q "If its disk is not mounted"'
    on 4 'systemctl stop stellar; mv /var/lib/stellar /var/lib/empty; mv /var/lib/unmounted /var/lib/stellar; systemctl start stellar'
    eventually has guestbook sctl ls
    serves_every_row
}

journey() {
    steps starts_the_storage runs_the_tutorials_app backs_up_twice keeps_the_context_after_a_refused_restore
    logged_servers=4
    steps loses_every_machine restores_with_one_command serves_every_row accepts_new_rows
    steps repairs_an_empty_store waits_for_its_data_directory accepts_an_old_login
}

start_lab 5
run_journey journey
