#!/usr/bin/env bash
# test-servers.sh JOURNEY [BINARIES]: installs Stellar over SSH on the bare servers of servers.sh, and uses it from the laptop.
# It makes a release of the binaries in BINARIES (default: bin), and serves it to the laptop over HTTP. The journeys are:
#
#   readme      damaged downloads, the README's path to an HTTPS page, a second server and a CI job (`make test FULL=1`)
#   installer   sudo, firewalls, a dropped connection, removing Docker, and repairs (`make soak`)
#   lifecycle   Docker on a node, upgrades under load, and removing a node (`make soak`)
#
# SERVERS_SUITE=trixie uses Debian 13. KEEP=1 leaves the machines running for scripts/lab/servers.sh.
# To run some functions of this script on them, set SERVERS_DIR and STEPS='A B'.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/../.."
journey=${1:-}
[[ $journey =~ ^(readme|installer|lifecycle)$ ]] || { echo "test-servers: name a journey: readme, installer or lifecycle" >&2; exit 2; }
source scripts/test/journey-lib.sh
use_lab servers "${2:-bin}"
release=http://203.0.113.1:8000
archive=stellar-$("$bin/stellar" --version | cut -d' ' -f3)-linux-$(dpkg --print-architecture).tar.gz

address() { echo "server$1"; }

# typing PASSWORD ARGUMENT...: runs sctl in a terminal, and answers its password prompts.
typing() {
    python3 -c '
import os, pty, sys
def read(terminal):
    text = os.read(terminal, 4096)
    if b"(not shown): " in text: os.write(terminal, sys.argv[1].encode() + b"\n")
    if b"[y/N] " in text: os.write(terminal, b"n\n")
    return text
os.environ["TERM"] = "xterm"
sys.exit(os.waitstatus_to_exitcode(pty.spawn(sys.argv[2:], read)))' "$1" "$machines" run sctl "${@:2}" < /dev/null
}

# Installs sctl and a builder on the laptop, and enters a project. $work/other is the daemon with a different checksum.
prepare_laptop() {
    quietly laptop sh -c "curl -fsSL $release/install.sh | sh"
    quietly laptop apt-get install -y --no-install-recommends buildah
    write_other_binary
    write_project
}

# Downloads

# refuses_damaged FILE COMMAND...: the command must refuse each kind of damage to the release. FILE is the archive that it needs.
refuses_damaged() (
    local file=$1 saved=$SERVERS_DIR/saved
    shift
    cd "$SERVERS_DIR/router/release"
    mkdir -p "$saved"
    cp SHA256SUMS* "$file" "$saved"
    truncate --size -100 "$file"
    refused 'does not match its signed checksum' "$@"
    sha256sum "$file" > SHA256SUMS
    refused "not signed with the release's key" "$@"
    rm SHA256SUMS.sig
    refused SHA256SUMS.sig "$@"
    ssh-keygen -q -Y sign -f "$SERVERS_DIR/key" -n stellar-release SHA256SUMS
    refused "not signed with the release's key" "$@"
    cp "$saved"/SHA256SUMS* .
    rm "$file"
    refused 404 "$@"
    cp "$saved/$file" .
)

installs_sctl_without_root() {
    local install=(laptop runuser -l bob -c "curl -fsSL $release/install.sh | sh")
    refuses_damaged "sctl-${archive#stellar-}" "${install[@]}"
    [ -z "$(laptop find /home/bob/.local -type f)" ]
    has 'in /home/bob/.local/bin' "${install[@]}"
    laptop test ! -e "/usr/lib/$(uname -m)-linux-gnu/libyaml-0.so.2"
    has 'sctl version' laptop runuser -l bob -c 'sctl --version'
}

leaves_the_server_alone_if_the_download_is_damaged() {
    refuses_damaged "$archive" laptop /home/bob/.local/bin/sctl cluster init root@server1
}

# A daemon that was built from source needs the distribution's Caddy.
refuses_a_server_without_caddy() {
    write_other_binary
    on 1 'mv /etc/apt/sources.list /root && touch /etc/apt/sources.list'
    refused 'apt has no caddy' laptop /home/bob/.local/bin/sctl cluster init root@server1 --binary "$work/other"
    on 1 'mv /root/sources.list /etc/apt && [ ! -L /etc/systemd/system/caddy.service ]'
}

# The README

# readme_block LANGUAGE: prints the README's first code block in that language.
readme_block() { awk -v start='```'"$1" 'inside && /^```/ {exit} inside; $1 == start {inside = 1}' "$checkout/README.md"; }

# page N: gets the README's site from server N, and verifies its certificate.
page() { laptop curl -fsS -m 10 --connect-to "::server$1:" https://hello.example.com; }

sets_up_a_bare_server() {
    on 1 '! command -v stellar && ! command -v containerd && ! command -v caddy'
    has 'Created a cluster' laptop env RELEASE=$release sh -ec "$(readme_block sh)"
    on 1 'wg show wg-stellar0'
}

serves_the_page_over_https() {
    readme_block yaml > "$work/compose.yaml"
    has https://hello.example.com sctl deploy
    eventually has 'Welcome to nginx' page 1
    has 'issuer: CN=Pebble' laptop curl -fsSv -m 10 --location http://hello.example.com
    on 1 'pgrep -x stellar-caddy && ! command -v caddy'
}

adds_a_second_server() {
    has 'server2 joined the cluster (overlay wireguard)' sctl node add root@203.0.113.8
    eventually has 'Welcome to nginx' page 2
}

mounts_each_servers_own_files() {
    printf 'name: files\nservices:\n' > "$work/files.yaml"
    for number in 1 2; do
        on $number "mkdir /srv/site && echo disk of server$number > /srv/site/index.html"
        cat >> "$work/files.yaml" << END
  web$number:
    image: nginx
    ports: ["808$number:80"]
    x-ports: ["files$number.example.com:80/http"]
    volumes: ["/srv/site:/usr/share/nginx/html:ro"]
    x-stellar: {node: server$number}
END
    done
    sctl deploy -f files.yaml --allow privileges
    for number in 1 2; do has "disk of server$number" laptop curl -fsS -m 10 http://server$number:808$number; done
    # This name points to server1, so the request crosses the tunnel.
    eventually has 'disk of server2' laptop curl -fsS -m 10 http://files2.example.com
}

# The sandbox of the volume commands has to work within the limits of the systemd unit.
restores_and_moves_a_volume() {
    cat > "$work/site.yaml" << END
name: site
services:
  web:
    image: nginx
    x-ports: ["site.example.com:80/http", "site.internal:80/http"]
    volumes: ["pages:/usr/share/nginx/html"]
volumes: {pages: {}}
END
    sctl volumes create site.pages --node server1
    laptop sh -c 'mkdir pages; echo restored > pages/index.html; tar -czC pages . | sctl volumes import site.pages'
    sctl deploy -f site.yaml
    sctl volumes copy site.pages --to server2
    sctl volumes move site.pages --to server2
    has restored laptop sh -c 'sctl volumes export site.pages | tar -xO'
    eventually has restored laptop curl -fsS -m 10 http://site.example.com
    refused 403 laptop curl -fsS -m 10 --connect-to ::server1: http://site.internal
    has server2 on 1 'sctl --addr 203.0.113.7:9000 cluster nodes'
}

# Runs the step of action.yml as a user who has neither sctl nor SSH access.
deploys_from_ci() {
    local login
    login=$(sctl access grant ci --role deploy --apps 'hello')
    mkdir "$work/action"
    tar -C "$checkout" -c Packaging Sources/Internal/Shared/StellarAPI/StellarVersion.swift | tar -C "$work/action" -x
    readme_block yaml | sed s/hello.example/ci.example/ > "$SERVERS_DIR/laptop/root/home/alice/compose.yaml"
    refused "'public-key'" laptop env LOGIN="$login" PULL=all RELEASE= PUBLIC_KEY= "$work/action/Packaging/action.sh"
    has https://ci.example.com laptop runuser -u alice -- env -C /home/alice HOME=/home/alice PATH=/usr/bin RUNNER_TEMP=/home/alice/job \
        GITHUB_PATH=path LOGIN="$login" PULL=all ARGUMENTS='--yes' RELEASE=$release PUBLIC_KEY="$(< "$SERVERS_DIR/signing-key.pub")" \
        "$work/action/Packaging/action.sh"
    eventually has 'Welcome to nginx' laptop curl -fsS -m 10 https://ci.example.com
    refused 'No such file' laptop cat /home/alice/.config/stellar/login
}

logs_a_crash_and_restarts() {
    on 1 'kill -SEGV $(ps -L -o tid,comm $(systemctl show -P MainPID stellar) | awk "/NIO-/ {print \$1; exit}")'
    eventually has 'SelectableEventLoop.run()' on 1 'journalctl --unit stellar'
    has 'Welcome to nginx' page 1
    eventually has 'peers: 1' on 1 'stellar health'
}

comes_back_after_a_server_is_killed() {
    "$machines" cut 2
    refused 'curl:' page 2
    "$machines" boot 2
    eventually has 'Welcome to nginx' page 2
    eventually has 'disk of server2' laptop curl -fsS -m 10 http://files2.example.com
}

readme() {
    steps installs_sctl_without_root leaves_the_server_alone_if_the_download_is_damaged refuses_a_server_without_caddy \
        sets_up_a_bare_server serves_the_page_over_https adds_a_second_server mounts_each_servers_own_files \
        restores_and_moves_a_volume comes_back_after_a_server_is_killed never_crashed logs_a_crash_and_restarts deploys_from_ci
}

# The installer

refuses_users_without_root() {
    refused 'sudo needs a password' sctl cluster init alice@server1
    refused 'sudo refused' typing wrong cluster init alice@server1
    refused 'sudo refused' typing secret cluster init bob@server1
    on 1 '! command -v stellar && ! command -v containerd'
}

installs_after_a_dropped_connection() {
    refused 'lost the connection' sctl cluster init root@server1 &
    eventually on 1 'pgrep -x apt-get'
    on 1 'pkill -f "^sshd: root"' || true
    wait $!
    has 'Created a cluster on server1' sctl cluster init root@server1
    has server1 sctl cluster nodes
    on 1 '! ls /tmp/stellar.*/stellar && ! ls /tmp/stellar.*/sctl'
}

changes_nothing_the_second_time() {
    local state='systemctl show -p MainPID stellar; stat -c "%n %y" /etc/stellar.json /usr/local/bin/stellar /var/lib/dpkg/status'
    local before
    before=$(on 1 "$state")
    has 'already part of a cluster' sctl cluster init root@server1
    refused 'has another version' sctl cluster init root@server1 --binary "$work/other"
    refused 'only to a new cluster' sctl cluster init root@server1 --overlay routes
    [ "$(on 1 "$state")" = "$before" ]
}

leaves_the_users_caddy_alone() {
    enable_ufw 2
    quietly on 2 'apt-get install -y --no-install-recommends caddy'
    refused 'has its own Caddy' typing secret node add alice@server2
    on 2 'systemctl is-active caddy && systemctl disable --now caddy'
}

names_a_blocked_port() {
    on 1 'iptables -I INPUT -p udp --dport 7947 -j DROP'
    refused 'server2 cannot reach server1 (203.0.113.7) on 7947/udp' typing secret node add alice@server2
    on 1 'iptables -D INPUT -p udp --dport 7947 -j DROP'
}

adds_a_node_with_sudo() {
    has 'server2 joined the cluster' typing secret node add alice@server2
    has server1 sctl --addr ssh://alice@server2 cluster nodes
    has 'already in the cluster' sctl node add root@server2
    has 'already uses WireGuard' sctl cluster encrypt
}

keeps_containers_when_the_daemon_restarts() {
    local before
    before=$(on 1 'ctr tasks list | sort')
    on 1 'systemctl restart stellar'
    serves
    [ "$(on 1 'ctr tasks list | sort')" = "$before" ]
}

# Docker's containerd.io is not in Debian, so this repackages Debian's containerd with the same name and relations.
keeps_containerd_when_docker_is_removed() {
    on 1 'apt-get install -y --no-install-recommends docker.io && apt-mark auto containerd runc tini iptables'
    sctl cluster init root@server1
    on 1 'apt-get purge -y --autoremove docker.io && hash containerd runc tini iptables'
    on 1 'set -e; cd /tmp; apt-get download containerd runc; dpkg-deb -R containerd_*.deb io; dpkg-deb -x runc_*.deb io
        sed -i "s/^Package:.*/Package: containerd.io/; /^Depends:/d" io/DEBIAN/control
        for field in Provides Conflicts Replaces; do sed -i "/^$field:/d; 1a $field: containerd, runc" io/DEBIAN/control; done
        dpkg-deb -Znone -b io; apt-get install -y ./io.deb'
    refused stellar-needs-containerd on 1 'apt-get purge -y containerd.io'
    serves
}

repairs_a_node() {
    # The reboot is a power cut, so Redis must save first.
    sctl restart shop.db
    on 1 'dpkg --purge --force-remove-protected stellar-needs-containerd containerd.io tini
        rm /usr/local/bin/stellar /etc/systemd/system/stellar.service'
    "$machines" boot 1
    refused 'its version is unknown' sctl cluster init root@server1
    has 'Repaired server1' sctl cluster init root@server1 --binary "$work/other"
    serves
    on 2 'rm -rf /var/lib/containerd'
    has 'Repaired server2' sctl node add root@server2
    sctl deploy
    serves
    [ "$(on 2 'pgrep -c containerd-shim')" = "$(on 2 'ctr tasks list --quiet | wc -l')" ]
}

installer() {
    prepare_laptop
    steps refuses_users_without_root installs_after_a_dropped_connection changes_nothing_the_second_time \
        leaves_the_users_caddy_alone names_a_blocked_port adds_a_node_with_sudo deploys_behind_ufw \
        keeps_containers_when_the_daemon_restarts keeps_containerd_when_docker_is_removed repairs_a_node never_crashed
}

# A cluster's life

# test-upgrade.sh starts from the previous release instead.
installs_another_build() {
    enable_ufw 2
    sctl cluster init root@server1 --binary "$work/other" --overlay routes
    refused 'overlay is routes' sctl node add root@server2 --binary "$work/other"
    has 'now uses WireGuard' sctl cluster encrypt
    sctl node add root@server2 --binary "$work/other"
}

works_beside_docker() {
    on 2 'apt-get install -y --no-install-recommends docker.io && docker info'
    serves
    replicas=$(web_replicas 2)
    for replica in $replicas; do has PONG sctl exec "$replica" -- redis-cli -h db ping; done
}

# under_load COMMAND...: no request to either machine may fail while the command runs.
under_load() {
    local number status=0
    : > "$work/load"
    touch "$work/loading"
    for number in 1 2; do
        while [ -e "$work/loading" ]; do
            if post $number load > /dev/null 2>> "$work/load"; then echo served; else echo "failed on server$number"; fi >> "$work/load"
            sleep 1
        done &
    done
    "$@" || status=1
    rm "$work/loading"
    wait
    sort "$work/load" | uniq -c
    [ $status = 0 ] && grep -q served "$work/load" && ! grep -q failed "$work/load"
}

deploys_while_versions_are_mixed() {
    # The daemon alone, because a change of Caddy restarts the proxy.
    cp "$bin/stellar" "$work/current"
    under_load has 'Upgraded 1 node' sctl cluster upgrade --binary "$work/current" server2
    sed -i 's/stop_grace_period: 1s/&\n    environment: {VERSION: two}/' compose.yaml
    sctl deploy
    serves
}

upgrades_under_load() {
    under_load has 'Upgraded 1 node' sctl cluster upgrade --binary "$work/current"
    for number in 1 2; do has "$(sha256sum < "$bin/stellar" | cut -c1-64)" on $number 'sha256sum /usr/local/bin/stellar'; done
}

# This Caddy reports its version, but does not serve.
rolls_back_a_broken_caddy() {
    local before
    before=$(on 1 'sha256sum /usr/local/bin/stellar*')
    install -D -t "$work/bad-caddy" "$bin/stellar"
    echo 'int main(int count, char **words) { return count != 2; }' | clang -x c -o "$work/bad-caddy/stellar-caddy" -
    refused 'the previous version is running again' sctl cluster upgrade --binary "$work/bad-caddy/stellar"
    [ "$(on 1 'sha256sum /usr/local/bin/stellar*')" = "$before" ]
    serves
}

switches_to_the_caddy_of_the_release() {
    has 'Upgraded 2 nodes' sctl cluster upgrade
    serves
    for number in 1 2; do on $number 'pgrep -x stellar-caddy && ! pgrep -x caddy'; done
    has 'Nothing to upgrade' sctl cluster upgrade
}

rolls_back_a_broken_binary() {
    echo 'int main(int count, char **words) { return count != 2; }' | clang -x c -o "$work/broken" -
    under_load refused 'the previous version is running again' sctl cluster upgrade --binary "$work/broken"
    has 'Nothing to upgrade' sctl cluster upgrade
    eventually sctl cluster health
}

upgrades_an_offline_node_later_through_its_tunnel() {
    "$machines" cut 2
    eventually has dead sctl cluster nodes
    has 'Skipped server2' sctl cluster upgrade --binary "$work/other"
    "$machines" boot 2
    eventually sctl cluster health
    "$machines" router ip rule add to 203.0.113.8 iif home prohibit
    has 'Connecting to server2 through server1' sctl cluster upgrade --binary "$work/other"
    "$machines" router ip rule delete to 203.0.113.8 iif home prohibit
    has 'Upgraded 2 nodes' sctl cluster upgrade
}

removes_a_node_with_its_volume() {
    refused 'shop.db' sctl node remove server1 --uninstall
    sctl node uncordon server1
    sed -i '/x-stellar: {node: server1}/d' compose.yaml
    sctl deploy
    has 'server1 uninstalled' sctl node remove server1 --uninstall
    eventually has first post 2 after-removal
    on 1 '! { ls /usr/local/bin/stellar* || command -v stellar || command -v sctl || pgrep -ax "stellar.*|caddy|containerd-shim.*" || ip link | grep stellar || nft list ruleset | grep -i stellar; }'
    on 1 'ls /var/lib/stellar/removed-*/stellar.db'
}

refuses_a_node_of_another_cluster() {
    has 'Created a cluster' sctl cluster init root@server1 --context other
    refused 'belongs to another cluster' sctl --context other node add root@server2
    refused 'still enabled' sctl node remove root@server1 --uninstall
    has 'server1 removed' sctl --context other node remove server1
}

keeps_an_sctl_that_root_installed() {
    on 1 "apt-get install -y curl && curl -fsSL $release/install.sh | sh"
    has 'server1 uninstalled' sctl node remove root@server1 --uninstall
    on 1 '! command -v stellar && sctl --version'
}

lifecycle() {
    prepare_laptop
    steps installs_another_build deploys_behind_ufw works_beside_docker deploys_while_versions_are_mixed upgrades_under_load \
        rolls_back_a_broken_caddy switches_to_the_caddy_of_the_release \
        rolls_back_a_broken_binary upgrades_an_offline_node_later_through_its_tunnel removes_a_node_with_its_volume \
        refuses_a_node_of_another_cluster keeps_an_sctl_that_root_installed never_crashed
}

start_lab 2
"$machines" release "$bin" > /dev/null
[ ! -d "$work/shop" ] || cd "$work/shop"
run_journey "$journey"
