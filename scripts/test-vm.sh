#!/usr/bin/env bash
# test-vm.sh [BINARIES]: tests the installer, reboots and upgrades on two Debian 13 virtual machines (`make test-vm`), with the
# release binaries in BINARIES (default: bin).
#
# The steps build on each other, so it stops at the first failure. If there is an earlier release tag, it builds that release,
# installs it, and upgrades from it. KEEP_VMS=1 leaves the machines running for scripts/vm.sh.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/.."
bin=$(realpath "${1:-bin}")
vm=$PWD/scripts/vm.sh
work=$(mktemp -d)
trap '[ -n "${KEEP_VMS:-}" ] || "$vm" down; rm -rf "$work"' EXIT

sctl() { "$vm" run "$bin/sctl" "$@" < /dev/null; }
on() { "$vm" run ssh -n -o ConnectTimeout=10 -o ServerAliveInterval=5 "root@vm$1" "${@:2}"; }

# has TEXT COMMAND...: checks that the command succeeds and prints TEXT.
has() {
    local output
    output=$("${@:2}" 2>&1) && [[ $output == *"$1"* ]] || { printf 'expected "%s" from %s:\n%s\n' "$1" "${*:2}" "$output"; return 1; }
}

# refused TEXT COMMAND...: checks that the command fails and prints TEXT.
refused() {
    local output
    ! output=$("${@:2}" 2>&1) && [[ $output == *"$1"* ]] || { printf 'expected "%s" from %s:\n%s\n' "$1" "${*:2}" "$output"; return 1; }
}

eventually() {
    local end=$((SECONDS + 300))
    until "$@" > "$work/attempt" 2>&1; do
        [ $SECONDS -lt $end ] || { cat "$work/attempt"; return 1; }
        sleep 1
    done
}

# typing PASSWORD ARGUMENT...: runs sctl in a terminal, and answers its password prompts.
typing() {
    "$vm" run python3 -c '
import os, pty, sys
def read(terminal):
    text = os.read(terminal, 4096)
    if b"(not shown): " in text: os.write(terminal, sys.argv[1].encode() + b"\n")
    if b"[y/N] " in text: os.write(terminal, b"n\n")
    return text
os.environ["TERM"] = "xterm"
sys.exit(os.waitstatus_to_exitcode(pty.spawn(sys.argv[2:], read)))' "$1" "$bin/sctl" "${@:2}" < /dev/null
}

# post N TEXT: sends TEXT through the proxy of a machine. The app appends it to a list in Redis, and returns the list.
post() {
    "$vm" run curl -fsSk --noproxy '*' -m 30 --resolve "shop.test:443:10.78.0.1$1" -d "$2" https://shop.test/cgi-bin/add
}
serves() { for number in 1 2; do eventually has first post $number check; done; }

# The image has this machine's Redis and busybox. Redis saves its data only when it is stopped cleanly.
write_project() {
    local file
    mkdir -p "$work"/shop/root/{bin,srv/cgi-bin}
    cd "$work/shop"
    cp /bin/busybox /usr/bin/redis-server /usr/bin/redis-cli root/bin
    for file in $(ldd root/bin/redis-* | grep -oE ' /[^ ]+|/lib64/[^ ]+' | sort -u); do install -D "$file" "root$file"; done
    cat > root/srv/cgi-bin/add << 'END'
#!/bin/sh
redis-cli -e -h db rpush list "$(head -c "$CONTENT_LENGTH")" > /dev/null || exec printf 'Status: 500\n\n'
echo
redis-cli -h db lrange list 0 -1
END
    chmod +x root/srv/cgi-bin/add
    printf 'FROM scratch\nCOPY root /\nRUN ["/bin/busybox", "--install", "-s", "/bin"]\n' > Dockerfile
    cat > compose.yaml << 'END'
services:
  web:
    build: .
    command: [httpd, -f, -h, /srv]
    depends_on: [db]
    stop_grace_period: 1s
    deploy: {replicas: 2}
    x-ports: ["shop.test:80/https"]
  db:
    build: .
    command:
      - sh
      - -c
      - trap 'sleep 12; redis-cli shutdown save; exit' USR2; redis-server --dir /data --save '' --protected-mode no & wait
    stop_signal: SIGUSR2
    stop_grace_period: 60s
    volumes: ["data:/data"]
    x-stellar: {node: vm1}
volumes: {data: {}}
END
    printf '[storage]\ndriver = "vfs"\ngraphroot = "%s/graph"\nrunroot = "%s/run"\n' "$work" "$work" > "$work/storage.conf"
    export STELLAR_BUILDER=buildah BUILDAH_ISOLATION=chroot CONTAINERS_STORAGE_CONF=$work/storage.conf
}

# Builds the version to upgrade from: the previous release, or else a copy of this build with a different checksum.
build_old_version() {
    local tag
    if tag=$(git describe --tags --abbrev=0 --match 'v*' HEAD^ 2> /dev/null); then
        git clone -q --branch "$tag" . "$work/previous"
        "$work/previous/scripts/release.sh" stellar
        cp "$work/previous/bin/stellar" "$work/old"
    else
        cp "$bin/stellar" "$work/old"
        # Change a padding byte in the ELF header.
        printf '\1' | dd of="$work/old" bs=1 seek=15 conv=notrunc status=none
    fi
}

refuses_users_without_root() {
    refused 'sudo needs a password' sctl cluster init alice@vm1
    refused 'sudo refused' typing wrong cluster init alice@vm1
    refused 'sudo refused' typing secret cluster init bob@vm1
    on 1 '! command -v stellar && ! command -v containerd'
}

installs_after_a_dropped_connection() {
    # Emulated machines are too slow for the default timeouts.
    on 1 "echo '{\"ConnectionType\": \"wan\", \"CNITimeout\": \"120s\"}' > /etc/stellar.json"
    refused 'lost the connection' sctl cluster init root@vm1 --binary "$work/old" &
    eventually on 1 'pgrep -x apt-get'
    on 1 'pkill -f "^sshd-session: root"' || true
    wait $!
    has 'Created a cluster on vm1' sctl cluster init root@vm1 --binary "$work/old"
    has vm1 sctl cluster nodes
}

changes_nothing_the_second_time() {
    local state='systemctl show -p MainPID stellar; stat -c "%n %y" /etc/stellar.json /usr/local/bin/stellar /var/lib/dpkg/status'
    local before
    before=$(on 1 "$state")
    has 'already part of a cluster' sctl cluster init root@vm1 --binary "$work/old"
    refused 'has another version' sctl cluster init root@vm1 --binary "$bin/stellar"
    [ "$(on 1 "$state")" = "$before" ]
}

leaves_the_users_caddy_alone() {
    quietly on 2 'apt-get update && apt-get install -y --no-install-recommends caddy ufw && ufw allow 22 && ufw --force enable'
    refused 'has its own Caddy' typing secret node add alice@vm2
    on 2 'systemctl is-active caddy && systemctl disable --now caddy'
}

names_a_blocked_port() {
    on 1 'iptables -I INPUT -p udp --dport 7946 -j DROP'
    refused 'vm2 cannot reach vm1 (10.78.0.11) on 7946/udp' typing secret node add alice@vm2 --binary "$work/old"
    on 1 'iptables -D INPUT -p udp --dport 7946 -j DROP'
}

# Like a cloud's network, the switch drops packets from addresses that it does not know.
adds_a_node_with_sudo_and_falls_back_to_wireguard() {
    "$vm" run nft 'add table bridge cloud; add chain bridge cloud check { type filter hook forward priority 0; };
        add rule bridge cloud check ip saddr != 10.78.0.0/24 drop'
    has 'vm2 joined the cluster (address 10.78.0.12, overlay wireguard)' typing secret node add alice@vm2 --binary "$work/old"
    has wireguard on 2 'ip -details link show wg-stellar0'
    has vm1 sctl --addr ssh://alice@vm2 cluster nodes
    # From now on, no password is needed.
    has 'already in the cluster' sctl node add root@vm2
}

deploys_behind_ufw() {
    sctl deploy
    has first post 1 first
    serves
}

confines_containers() {
    has 'stellar-default (enforce)' sctl exec shop.web.0 -- cat /proc/1/attr/current /proc/self/attr/current
    has 'AppArmor confines' on 1 'stellar doctor'
    on 1 '! journalctl _PID=$(systemctl show -P MainPID stellar) | grep -E "keeps (capabilities|system calls)|Failed to"'
}

keeps_containers_when_the_daemon_restarts() {
    local before
    before=$(on 1 'ctr tasks list | sort')
    on 1 'systemctl restart stellar'
    serves
    [ "$(on 1 'ctr tasks list | sort')" = "$before" ]
}

stops_cleanly_at_a_reboot() {
    local boot
    has before-reboot post 1 before-reboot
    boot=$(on 1 'cat /proc/sys/kernel/random/boot_id')
    on 1 'systemctl reboot' || true
    eventually on 1 "! grep $boot /proc/sys/kernel/random/boot_id"
    eventually has before-reboot post 1 after-reboot
    on 1 '! journalctl --boot -1 | grep -E "timed out|Waiting for process"'
    serves
}

survives_a_power_cut_after_a_pull() {
    head -c 2000000 /dev/urandom > root/srv/new
    sed -i '/^  db:/,$s|build: \.|image: '"$(sctl images list | awk '/\/db:/ {print $1; exit}')|" compose.yaml
    sctl deploy
    "$vm" cut 2
    "$vm" boot 2
    eventually on 2 'ctr tasks list | grep "shop.web.* RUNNING"'
    serves
    for replica in $(on 2 'ctr tasks list -q | grep web'); do
        has "$(md5sum < root/srv/new | cut -c1-32)" sctl exec "$replica" -- md5sum /srv/new
    done
}

survives_a_restart_of_networkd() {
    for number in 1 2; do on $number 'systemctl restart systemd-networkd'; done
    serves
}

works_beside_docker() {
    on 2 'apt-get install -y --no-install-recommends docker.io docker-cli && docker info'
    serves
    for replica in $(on 2 'ctr tasks list -q | grep web'); do has PONG sctl exec "$replica" -- redis-cli -h db ping; done
}

# under_load COMMAND...: no request to either machine may fail while the command runs.
under_load() {
    local number status=0
    : > "$work/load"
    touch "$work/loading"
    for number in 1 2; do
        while [ -e "$work/loading" ]; do
            if post $number load > /dev/null 2>> "$work/load"; then echo served; else echo "failed on vm$number"; fi >> "$work/load"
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
    under_load has 'Upgraded 1 node' sctl cluster upgrade vm2
    sed -i 's/stop_grace_period: 1s/&\n    environment: {VERSION: two}/' compose.yaml
    sctl deploy
    serves
}

upgrades_under_load() {
    under_load has 'Upgraded 1 node' sctl cluster upgrade
    for number in 1 2; do has "$(sha256sum < "$bin/stellar" | cut -c1-64)" on $number 'sha256sum /usr/local/bin/stellar'; done
    has 'Nothing to upgrade' sctl cluster upgrade
}

rolls_back_a_broken_binary() {
    echo 'int main(int count, char **words) { return count != 2; }' | clang -x c -o "$work/broken" -
    under_load refused 'the previous version is running again' sctl cluster upgrade --binary "$work/broken"
    has 'Nothing to upgrade' sctl cluster upgrade
    eventually sctl cluster health
}

removes_a_node_with_its_volume() {
    refused 'shop.db' sctl node remove vm1 --uninstall
    sctl node uncordon vm1
    sed -i '/x-stellar: {node: vm1}/d' compose.yaml
    sctl deploy
    has 'vm1 uninstalled' sctl node remove vm1 --uninstall
    eventually has before-reboot post 2 after-removal
    on 1 '! { command -v stellar || pgrep -ax "stellar.*|caddy|containerd-shim.*" || ip link | grep stellar || iptables-save | grep STELLAR; }'
    on 1 'ls /var/lib/stellar/removed-*/stellar.db'
}

refuses_a_node_of_another_cluster() {
    has 'Created a cluster' sctl cluster init root@vm1 --context other
    refused 'belongs to another cluster' sctl --context other node add root@vm2
    has 'vm1 uninstalled' sctl --context other node remove vm1 --uninstall
}

scripts/packages.sh vm
build_old_version
"$vm" up
write_project
passed=0
for step in refuses_users_without_root installs_after_a_dropped_connection changes_nothing_the_second_time \
    leaves_the_users_caddy_alone names_a_blocked_port adds_a_node_with_sudo_and_falls_back_to_wireguard deploys_behind_ufw \
    confines_containers keeps_containers_when_the_daemon_restarts stops_cleanly_at_a_reboot survives_a_power_cut_after_a_pull \
    survives_a_restart_of_networkd works_beside_docker deploys_while_versions_are_mixed upgrades_under_load \
    rolls_back_a_broken_binary removes_a_node_with_its_volume refuses_a_node_of_another_cluster; do
    start=$SECONDS
    # Run the step in the background, because `set -e` has no effect inside a condition.
    $step > "$work/output" 2>&1 &
    if ! wait $!; then
        printf 'FAIL  vm: %s\n%s\n%s passed, 1 failed\n' "${step//_/ }" "$(cat "$work/output")" $passed
        exit 1
    fi
    echo "ok    vm: ${step//_/ } ($((SECONDS - start)) s)"
    passed=$((passed + 1))
done
echo "$passed passed, 0 failed"
