#!/bin/sh
# node.sh COMMAND [ARGUMENT...]: installs, upgrades or removes Stellar on this host. It must run as root.
#
# sctl uploads this script to a temporary directory, together with the files that a command needs, and runs it over SSH
# (Sources/Internal/Sctl/StellarCLI/Install). Progress goes to stderr. Stdout has the result, or the error message if the exit status is 1.
# Every command can be repeated after an interruption.
set -eu
cd "$(dirname "$0")"
umask 022
export LC_ALL=C PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin

binary=/usr/local/bin/stellar
client=/usr/local/bin/sctl
caddy=/usr/local/bin/stellar-caddy
unit=/etc/systemd/system/stellar.service
config=/etc/stellar.json
firewall_profile=/etc/ufw/applications.d/stellar
# Exists if the installer masked the distribution's caddy.service.
caddy_mark=/etc/systemd/system/caddy.service.masked-by-stellar
# An empty package; see `protect_containerd`.
guard=stellar-needs-containerd

# The dependencies, as FILE:PACKAGE. containerd uses unpigz if it is installed, which almost halves the time to unpack an image.
programs='bwrap:bubblewrap containerd:containerd ip:iproute2 iptables:iptables nft:nftables ping:iputils-ping rsync:rsync
    restic:restic runc:runc ssh:openssh-client tini:tini unpigz:pigz wg:wireguard-tools zstd:zstd'
libraries='libcurl.so.4:libcurl4 libnghttp2.so.14:libnghttp2-14 libseccomp.so.2:libseccomp2 libsqlite3.so.0:libsqlite3-0
    libssl.so.3:libssl3'

fail() { printf '%s\n' "$@"; exit 1; }
has() { command -v "$1" > /dev/null; }
has_library() { ldconfig -p | grep -qF "$1"; }
has_package() { dpkg-query --show --showformat '${db:Status-Status}\n' "$@" 2> /dev/null | grep -qx installed; }
checksum() { sha256sum "$@" | cut -d' ' -f1; }
restarts() { systemctl show --property NRestarts --value stellar; }
daemon_pid() { systemctl show --property MainPID --value stellar; }

# setting NAME DEFAULT: prints a string setting from the configuration file, or DEFAULT if it is not set.
setting() { sed -n "s/.*\"$1\" *: *\"\([^\"]*\)\".*/\1/Ip" $config 2> /dev/null | grep . || echo "$2"; }

# put FILE MODE PATH: replaces PATH so that a power cut leaves the old or the new content.
put() {
    install -D -m "$2" "$1" "$3.new"
    sync "$3.new"
    mv "$3.new" "$3"
    sync "$(dirname "$3")"
}

# Waits for a command that an earlier, interrupted run has left running.
lock() {
    exec 9> /run/stellar-setup.lock
    flock --nonblock 9 || echo "Waiting for an earlier run, which is still working on this host" >&2
    flock --timeout 900 9 || fail "another installation or upgrade is still running; try again later"
}

# facts [PEER]: describes the host as NAME=VALUE lines, followed by its configuration file. It changes nothing.
facts() {
    data=$(setting DataDir /var/lib/stellar)
    sed -nE 's/^(ID|VERSION_ID|PRETTY_NAME)="?([^"]*)"?$/\1=\2/p' /etc/os-release 2> /dev/null || true
    echo "machine=$(uname -m)"
    echo "hostname=$(uname -n)"
    echo "user=${SUDO_USER:-root}"
    echo "free=$(df -Pk /var/lib | awk 'NR == 2 {print $4}')"
    [ ! -d /run/systemd/system ] || echo systemd=yes
    # This looks up a route, and sends nothing. 192.0.2.1 (RFC 5737) stands for the internet.
    ip -4 route get "${1:-192.0.2.1}" 2> /dev/null | sed -n 's/.* src \([0-9.]*\).*/source=\1/p'
    ip -o address show up scope global |
        awk '$3 == "inet" || !/ (temporary|deprecated) / {print "link=" $4 ($3 == "inet" && $5 == "peer" ? "/32" : ""), $2}'
    ss -Hltnp | sed -nE 's/^([^ ]+ +){3}[^ ]*:([0-9]+) .*users:\(\("([^"]*)".*/port=\2 \3/p'
    authority=$data/pki/authority.pem
    [ -e "$authority" ] || authority=$data/pki.replaced/authority.pem
    if [ -e "$authority" ]; then
        echo "cluster=$(sed -n '/BEGIN CERTIFICATE/,/END CERTIFICATE/p' "$authority" | checksum)"
    elif [ -e "$data/stellar.db" ]; then
        echo cluster=unknown
    fi
    if has stellar; then echo "binary=$(checksum "$(command -v stellar)")"; fi
    if [ -e "$(command -v stellar)-caddy" ]; then echo "caddy=$(checksum "$(command -v stellar)-caddy")"; fi
    if [ "$(command -v stellar)" = /usr/bin/stellar ]; then echo packaged=yes; fi
    for service in caddy stellar stellar-upgrade; do
        if systemctl -q is-active $service || systemctl -q is-enabled $service; then echo "service=$service"; fi 2> /dev/null
    done
    echo ---
    cat $config 2> /dev/null || true
}

# A release brings its own Caddy, as an upload or in its Debian package. Other builds need the distribution's.
lacks_caddy() { [ ! -e stellar-caddy ] && ! has stellar-caddy && ! has caddy; }

# Checks for binaries, not packages, because installing Debian's containerd would remove Docker's containerd and Docker.
missing_packages() {
    for pair in $programs; do has "${pair%:*}" || echo "${pair#*:}"; done
    for pair in $libraries; do has_library "${pair%:*}" || echo "${pair#*:}"; done
    ! lacks_caddy || echo caddy
    [ -x /usr/lib/cni/bridge ] || [ -x /opt/cni/bin/bridge ] || echo containernetworking-plugins
    [ -e /etc/ssl/certs/ca-certificates.crt ] || echo ca-certificates
    [ -e /usr/share/zoneinfo/UTC ] || echo tzdata
    # A server that is itself a container, for example, may have no WireGuard in its kernel.
    [ -d /sys/module/wireguard ] || modprobe --dry-run wireguard 2> /dev/null || has wireguard-go || echo wireguard-go
    if grep -qs Y /sys/module/apparmor/parameters/enabled && ! has apparmor_parser; then echo apparmor; fi
}

# Packages that came with Docker would otherwise be removed with it by `apt-get autoremove`.
keep_packages() {
    names='apparmor|ca-certificates|caddy|containerd.io|containernetworking-plugins|tzdata|wireguard-go'
    for pair in $programs $libraries; do names="$names|${pair#*:}"; done
    # Debian 13 and Ubuntu 24.04 add t64 to the names of some libraries.
    apt-mark showauto | grep -xE "($names)(t64)?" | xargs -r apt-mark manual > /dev/null 2>&1 || true
}

# Docker's uninstall instructions name containerd.io, so a mark does not keep it, but a protected package that depends on it
# does (deb-control(5)). Unlike a hold, this allows upgrades, and a switch between Docker's and the distribution's package.
protect_containerd() {
    if has_package $guard || ! has_package containerd containerd.io; then return 0; fi
    build=$(mktemp -d)
    mkdir -p "$build/files/DEBIAN"
    printf '%s\n' "Package: $guard" 'Version: 1' 'Architecture: all' 'Maintainer: Stellar' 'Protected: yes' \
        'Depends: containerd' 'Description: keeps containerd installed on a Stellar node' > "$build/files/DEBIAN/control"
    {
        dpkg-deb --build "$build/files" "$build/$guard.deb" &&
            DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1 \
                apt-get install --yes --no-remove -o DPkg::Lock::Timeout=60 "$build/$guard.deb"
    } > /dev/null 2>&1 9>&- || echo "Warning: apt could not install $guard. If you remove Docker, keep containerd." >&2
    rm -r "$build"
}

# shellcheck disable=SC2086 # The package names are separate words.
install_packages() {
    packages=$(missing_packages | xargs)
    [ -z "$packages" ] || apt_install $packages
    keep_packages
    protect_containerd
}

# apt_install PACKAGE...
apt_install() {
    echo "Installing $*" >&2
    # With its output in a file, apt finishes even if the connection drops.
    log=/var/log/stellar-install.log
    export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1
    dpkg --configure -a > $log 2>&1 || true
    # A new cloud server is often running apt itself, and `update` does not wait for the lock.
    for _ in $(seq 60); do
        if apt-get update > update.log 2>&1 || ! grep -q 'Could not get lock' update.log; then break; fi
        sleep 5
    done
    cat update.log >> $log
    if lacks_caddy && [ -z "$(apt-cache search --names-only '^caddy$')" ]; then
        fail "apt has no caddy package, which Stellar needs as its proxy" "$(grep '^[EW]:' update.log | tail -n 5)" \
            "Fix apt's sources, or put Caddy 2.6 or later in /usr/local/bin. Then run this command again."
    fi
    # Otherwise the package would start its own service.
    ! lacks_caddy || mask_caddy
    apt-get install --yes --no-install-recommends --no-remove -o DPkg::Lock::Timeout=600 "$@" >> $log 2>&1 9>&- ||
        fail "apt-get could not install the packages; its output is in $log on the host" "$(grep '^[EW]:' $log | tail -n 5)"
}

# Stellar runs its own Caddy, so the distribution's service must not take ports 80 and 443.
mask_caddy() {
    [ ! -L /etc/systemd/system/caddy.service ] || return 0
    systemctl -q disable --now caddy 2> /dev/null || true
    # If the user wrote their own unit, leave it disabled instead of masking it.
    [ ! -e /etc/systemd/system/caddy.service ] || return 0
    touch $caddy_mark
    systemctl -q mask caddy 2> /dev/null
}

# firewall API_PORT WIREGUARD_PORT
# The rule is added even while ufw is off, so that turning it on does not cut the node off.
open_firewall() {
    has ufw || return 0
    ports="80,443,7946,$1/tcp|443,7946,$2/udp"
    if [ -e $firewall_profile ] && ufw show added | grep -q Stellar; then
        ! grep -qxF "ports=$ports" $firewall_profile || return 0
        ufw delete allow Stellar > /dev/null
    fi
    echo "Allowing $ports in ufw" >&2
    printf '[Stellar]\ntitle=Stellar\ndescription=Web apps, API, gossip and WireGuard\nports=%s\n' "$ports" > $firewall_profile
    ufw allow Stellar > /dev/null
}

# The uploaded binaries are large, /tmp may be in memory, and an sctl that was killed or cut off cannot remove them.
discard_binaries_on_exit() {
    trap 'rm -f stellar sctl stellar-caddy' EXIT
    trap 'exit 1' HUP INT PIPE TERM
}

# Removes the directories that an sctl left behind when it was killed between two commands, over a day ago.
remove_stale_uploads() {
    find .. -maxdepth 1 -type d -name 'stellar.????????' -uid "$(id -u)" -perm 700 -mtime +0 ! -samefile . \
        -exec test -f '{}/node.sh' \; -exec rm -rf {} + 2> /dev/null || true
}

# upload FILE SIZE: saves standard input, which must have SIZE bytes. It does not need root.
# Exits with status 3 if the input stalls or ends early, and with 1 if the file cannot be written.
save_upload() {
    discard_binaries_on_exit
    remove_stale_uploads
    # Give up after a minute without data, because sshd can take hours to notice a dead link.
    perl -e '$SIG{ALRM} = sub { exit 3 }; alarm 60;
        while (sysread STDIN, $_, 1 << 16) { print or exit 1; alarm 60 } close STDOUT or exit 1' > "$1"
    [ "$(wc -c < "$1")" = "$2" ] || exit 3
    trap - EXIT
}

# verify CHECKSUM
verify() {
    [ "$(checksum stellar)" = "$1" ] || fail "the uploaded binary has the wrong checksum; run the command again"
}

# check_that_it_runs BINARY [ARGUMENT]
check_that_it_runs() {
    output=$("$1" "${2:---version}" 2>&1) || fail "the new binary does not run on this host; it may be damaged" "$output"
}

# Lets the SSH user open the daemon's socket.
grant() {
    getent group stellar > /dev/null || groupadd --system stellar
    if [ "${SUDO_USER:-root}" != root ] && ! id -nG "$SUDO_USER" | tr ' ' '\n' | grep -qx stellar; then
        echo "Adding $SUDO_USER to the group stellar, whose members have full control of the cluster" >&2
        usermod --append --groups stellar "$SUDO_USER"
    fi
}

# install [CHECKSUM]: installs the dependencies and, with a checksum, the uploaded binaries and unit.
install_node() {
    discard_binaries_on_exit
    lock
    [ $# = 0 ] || verify "$1"
    install_packages
    mask_caddy
    [ $# != 0 ] || return 0
    put stellar 755 $binary
    check_that_it_runs $binary
    if [ -e stellar-caddy ]; then
        put stellar-caddy 755 $caddy
        check_that_it_runs $caddy version
    fi
    put stellar.service 644 $unit
    install_client
    systemctl daemon-reload
}

# Restores the packages and services that an existing node has lost. Prints "repaired" if there were any.
repair() {
    lock
    lost=$(missing_packages)
    install_packages
    if [ "$(systemctl show --property LoadState --value stellar)" = not-found ]; then
        put stellar.service 644 $unit
        systemctl daemon-reload
        lost=service
    fi
    if is_containerd_broken; then
        echo "Restarting containerd" >&2
        systemctl -q unmask containerd
        ! systemctl -q is-active containerd || stop_tasks
        systemctl restart containerd || fail "containerd does not start; see its log on the host: journalctl -u containerd"
        lost=containerd
    fi
    [ -n "$lost" ] || return 0
    # The daemon looks for some programs only when it starts.
    systemctl restart stellar
    echo repaired
}

# A containerd that has lost its records forgets the running containers when it restarts. They would keep writing to their
# volumes beside their replacements.
stop_tasks() {
    systemctl stop stellar
    set -- ctr --namespace "$(setting Namespace default)" tasks
    for task in $("$@" list --quiet); do "$@" kill "$task" > /dev/null 2>&1 || true; done
    for _ in $(seq 30); do "$@" list | grep -q RUNNING || break; sleep 1; done
    for task in $("$@" list --quiet); do "$@" delete --force "$task" > /dev/null 2>&1 || true; done
}

# Whether containerd.service is stopped, or runs on a deleted directory. Docker's uninstall instructions delete it.
is_containerd_broken() {
    pid=$(systemctl show --property MainPID --value containerd)
    if [ "$pid" = 0 ]; then
        # The node may use a containerd of its own.
        [ -z "$(ss -Hlx src "$(setting ContainerdAddr /run/containerd/containerd.sock)")" ]
    else
        find "/proc/$pid/fd" -lname '*/meta.db (deleted)' 2> /dev/null | grep -q .
    fi
}

# An sctl from install.sh belongs to the user, and has to match the files that came with it.
has_users_client() { [ -d /usr/local/share/stellar ]; }

# There is none if the user passed a daemon alone.
install_client() {
    [ ! -e sctl ] || has_users_client || put sctl 755 $client
}

configure() {
    put stellar.json 600 $config
    # It can contain a join token.
    rm stellar.json
}

# health BINARY: the daemon's health in the format of `stellar health`.
health() { timeout 30 "$1" health --config $config 2> /dev/null || true; }
peers() { printf '%s\n' "$1" | sed -n 's/^peers: //p'; }
# Counts the problems, except for unreachable peers and the nodes that `upgrade` has listed as offline.
problems() { printf '%s\n' "$1" | grep '^problem: ' | grep -cvwF -e 'cannot reach peer' -f offline || true; }
recent_log() { journalctl --unit stellar --lines 10 --no-pager --output cat; }

# await_daemon BINARY SECONDS [HEALTH]: waits until the daemon has responded for SECONDS without restarting. If HEALTH (the
# previous daemon's report) is given, the daemon must also have no more problems, and at least half as many peers, because
# other nodes can go offline at any time.
await_daemon() {
    deadline=$(($(date +%s) + 120)) last_try=$(($(restarts) + 2)) pid='' since='' now=''
    while [ "$(date +%s)" -lt $deadline ] && [ "$(restarts)" -le $last_try ] && ! systemctl -q is-failed stellar; do
        [ "$(daemon_pid)" = "$pid" ] || pid=$(daemon_pid) since=''
        now=$(health "$1")
        if [ -z "$(peers "$now")" ] || { [ -n "$(peers "${3:-}")" ] &&
            { [ $((2 * $(peers "$now"))) -lt "$(peers "$3")" ] || [ "$(problems "$now")" -gt "$(problems "$3")" ]; }; }; then
            since=''
        else
            since=${since:-$(date +%s)}
            [ $(($(date +%s) - since)) -lt "$2" ] || return 0
        fi
        sleep 1
    done
    return 1
}

# start ACTION: starts or restarts the service, and waits until it responds.
start() {
    systemctl -q is-enabled stellar || systemctl -q enable stellar
    systemctl "$1" stellar
    await_daemon stellar 0 || fail "Stellar did not start. Its log (journalctl -u stellar) ends with:" "$(recent_log)"
}

# Sets the certificates of a replaced CA aside, so that the daemon asks to join when it starts. Containers keep running.
retire_identity() {
    data=$(setting DataDir /var/lib/stellar)
    systemctl stop stellar
    [ -e "$data/pki" ] || return 0
    rm -rf "$data/pki.replaced"
    mv "$data/pki" "$data/pki.replaced"
}

# If the daemon refuses to start because its store is damaged, sets that store aside. Prints where it went.
# The daemon then stops the apps, so this first checks the restore request on standard input.
retire_store() {
    data=$(setting DataDir /var/lib/stellar)
    [ -e "$data/last-write" ] && [ "$(systemctl show -p ExecMainStatus --value stellar)" = 65 ] || return 0
    problem=$(stellar check-backup --config $config 2>&1) || fail "cannot use the backup, so nothing was changed" "$problem"
    kept=$data/damaged-$(date -u +%Y%m%dT%H%M%S)
    mkdir -m 700 "$kept"
    find "$data" -maxdepth 1 \( -name 'stellar.db*' -o -name last-write \) -exec mv -t "$kept" {} +
    echo "$kept"
}

# Prints the last commands that this node received, each with its time in UTC. An event's type follows a unit separator.
recent_commands() {
    log=$(setting DataDir /var/lib/stellar)/events.log
    cat "$log.2" "$log.1" "$log" 2> /dev/null |
        sed -nE 's/^(.{10})T(.{8})[^ ]* stdout F ([^\x1f]*)\x1f(command|call)(\x1f.*)?$/\1 \2  \3/p' | tail -n 20
}

# Prints the problems and warnings of `stellar doctor`, each with its fix.
doctor() {
    timeout 60 stellar doctor --config $config 2> /dev/null | sed -nE 's/^(problem|warning) +/Warning: /p; s/^ +→ /  To fix it: /p'
}

# Begins a restart without waiting for it. `start start` waits.
restart() { systemctl restart --no-block stellar; }

# listen TOKEN PORT...: records, in the background, each address and port at which TOKEN arrives. A raw socket sees packets
# after the firewall, even if the daemon or WireGuard has the port (raw(7)).
listen_ports() {
    perl -MIO::Socket::IP -MIO::Select -MSocket -e '
        my ($token, @ports) = @ARGV;
        my ($sockets, @listeners) = IO::Select->new;
        for my $family (AF_INET, AF_INET6) {
            for my $protocol (6, 17) {
                socket(my $raw, $family, SOCK_RAW, $protocol) or next;
                # SO_RCVBUFFORCE, because the socket also gets all other traffic.
                setsockopt($raw, SOL_SOCKET, 33, 16 << 20);
                $sockets->add($raw);
            }
            push @listeners, IO::Socket::IP->new(Family => $family, V6Only => 1, LocalPort => $_, Listen => 128, ReuseAddr => 1)
                for map { m{(\d+)/tcp} } @ports;
        }
        $sockets->count or die "cannot open a raw socket\n";
        if (my $pid = fork) { print $pid; exit }
        open STDOUT, ">", "received"; close STDERR; $| = 1; alarm 60;
        while (my @ready = $sockets->can_read) {
            for (@ready) { recv($_, my $packet, 500, 0); print "$1\n" if $packet =~ m{\Q$token\E (\S+ \d+/(tcp|udp))} }
        }
    ' "$@" > listener.pid
}

# send ADDRESS[,ADDRESS...] TOKEN PORT...: sends TOKEN to all addresses and ports at once. It does not need root.
send_to_ports() {
    perl -MIO::Socket::IP -e '
        my ($addresses, $token, @ports) = @ARGV;
        my %addresses = map { $_ => 1 } split ",", $addresses;
        for my $address (keys %addresses) {
            for my $port (@ports) {
                next if fork // die "cannot fork: $!\n";
                my ($number, $protocol) = split "/", $port;
                alarm 5;
                for (1 .. 3) {
                    my $socket = IO::Socket::IP->new(PeerHost => $address, PeerPort => $number, Proto => $protocol) or last;
                    $socket->send("$token $address $port");
                    select undef, undef, undef, 0.15;
                }
                exit;
            }
        }
        1 while wait > 0;
    ' -- "$@"
}

received() {
    kill "$(cat listener.pid)" 2> /dev/null || true
    cat received
}

# reach FROM TO: prints "yes" if FROM, an address in this node's container subnet, can ping TO, in another node's subnet.
reach() {
    for _ in $(seq 15); do
        if ping -c 1 -W 1 -I "$1" "$2" > /dev/null 2>&1; then echo yes && return; fi
        sleep 1
    done
}

# upgrade CHECKSUM [OFFLINE-NODE...]: runs `replace` as a service, which finishes or rolls back even if the connection drops.
upgrade() {
    discard_binaries_on_exit
    lock
    verify "$1"
    work=/var/lib/stellar-upgrade
    ! systemctl -q is-active stellar-upgrade || fail "an earlier upgrade is still running; try again in two minutes"
    grep -q '^ExecStart=.*stellar server --config /etc/stellar.json$' $unit ||
        fail "$unit has its own flags, which the upgrade would replace; move them to $config"
    # The new version may need more packages.
    install_packages
    rm -rf $work
    install -D -t $work node.sh stellar stellar.service
    shift
    for node in "$@"; do echo "node $node"; done > $work/offline
    check_that_it_runs $work/stellar
    if [ -e stellar-caddy ]; then
        install stellar-caddy $work
        check_that_it_runs $work/stellar-caddy version
    fi
    status=0
    systemd-run --quiet --wait --collect --unit stellar-upgrade sh -c "sh $work/node.sh replace > $work/result 2>&1" || status=1
    cat $work/result
    [ $status != 0 ] || install_client
    rm -rf $work
    exit $status
}

switch_to() {
    if ! cmp -s "$1.service" $unit; then
        cp $unit $unit.bak
        put "$1.service" 644 $unit
        systemctl daemon-reload
    fi
    put "$1" 755 $binary
    # The daemon restarts the proxy whenever this file is replaced.
    if [ -e "$1-caddy" ] && ! cmp -s "$1-caddy" $caddy; then put "$1-caddy" 755 $caddy; fi
    systemctl reset-failed stellar 2> /dev/null || true
    systemctl restart stellar || true
}

replace() {
    cp $binary previous
    cp $unit previous.service
    [ ! -e $caddy ] || cp $caddy previous-caddy
    before=$(health ./previous)
    # Check the new daemon's health with the previous binary, which is known to work.
    judge=./previous
    [ -n "$(peers "$before")" ] || judge=$binary
    switch_to stellar
    ! await_daemon $judge 10 "$before" || return 0
    evidence=$(printf '%s\n' "$now" | sed -n 's/^problem: //p'; recent_log)
    [ -e previous-caddy ] || rm -f $caddy
    switch_to previous
    outcome="the previous version is running again"
    await_daemon ./previous 0 || outcome="the previous version does not start either"
    fail "the new version did not become healthy, and $outcome" "$evidence"
}

# Stops the containers, the daemon and its helper processes, and keeps them from starting at boot.
stop() {
    systemctl -q disable stellar 2> /dev/null || true
    if [ "$(daemon_pid)" != 0 ]; then
        kill -USR1 "$(daemon_pid)"
        # The daemon must see this signal before systemd's SIGTERM.
        sleep 1
    fi
    systemctl stop stellar 2> /dev/null || true
    find /sys/fs/cgroup -path '*/system.slice/stellar.service/cgroup.procs' -exec cat {} + | sort -u | xargs -r kill 2> /dev/null || true
    remove_containers
    remove_network
}

remove_containers() {
    CONTAINERD_ADDRESS=$(setting ContainerdAddr /run/containerd/containerd.sock)
    CONTAINERD_NAMESPACE=$(setting Namespace default)
    export CONTAINERD_ADDRESS CONTAINERD_NAMESPACE
    for id in $(ctr containers list --quiet 'labels."stellar.io/application"' 2> /dev/null); do
        ctr tasks delete --force "$id" > /dev/null 2>&1 || true
        ctr containers delete "$id"
    done
}

remove_network() {
    bridge=$(setting Bridge stellar0)
    state=$(setting StateDir /run/stellar)
    findmnt --raw --noheadings --output TARGET | grep "^$state/" | sort -r | xargs -r umount --lazy 2> /dev/null || true
    # Without Stellar's rules, the host would route IPv6 for its neighbours.
    [ ! -s "$state/closed-interfaces6" ] || echo 0 > /proc/sys/net/ipv6/conf/all/forwarding
    rm -f "$state/closed-interfaces6"
    for tool in iptables ip6tables; do
        for table in nat filter mangle raw; do
            rules=$($tool -t $table -S 2> /dev/null) || continue
            {
                printf '%s\n' "$rules" | sed -n "/^-A STELLAR-/d; s/^-A \(.*-[jg] STELLAR-$bridge.*\)/-D \1/p"
                for action in -F -X; do printf '%s\n' "$rules" | sed -n "s/^-N \(STELLAR-$bridge.*\)/$action \1/p"; done
            } | xargs -r -L 1 $tool -w -t $table
        done
    done
    for family in ip inet bridge; do nft delete table $family "stellar-$bridge" 2> /dev/null || true; done
    nft delete table inet stellar-clients 2> /dev/null || true
    for link in "$bridge" "wg-$bridge"; do ip link delete "$link" 2> /dev/null || true; done
    ip route flush proto 83 2> /dev/null || true
}

# Undoes `install`, but keeps the packages. Moves the node's data to a backup directory, and prints that directory's path.
uninstall() {
    lock
    stop
    content=$(ctr -a "$(setting ContainerdAddr /run/containerd/containerd.sock)" plugins ls -d type==io.containerd.content.v1 \
        2> /dev/null | sed -n 's/^[[:space:]]*root[[:space:]]*//p' | sed 's/[[:space:]]*$//')
    data=$(setting DataDir /var/lib/stellar)
    rm -f "${content:-/var/lib/containerd/io.containerd.content.v1.content}/.reserve" "$data/.reserve"
    kept=$data/removed-$(date +%Y%m%d-%H%M%S)
    if [ -d "$data" ]; then
        # Use a subdirectory, because the data directory may be a mount point.
        mkdir -m 700 "$kept"
        find "$data" -mindepth 1 -maxdepth 1 ! -name 'removed-*' ! -name lost+found -exec mv -t "$kept" {} +
        [ ! -e $config ] || mv $config "$kept"
        echo "$kept"
    fi
    if [ -e $firewall_profile ]; then ufw delete allow Stellar > /dev/null || true; fi
    if [ -e $caddy_mark ]; then systemctl -q unmask caddy && { systemctl -q disable caddy 2> /dev/null || true; }; fi
    has_users_client || rm -f $client
    rm -f $binary $caddy $unit $unit.bak $firewall_profile $caddy_mark
    ! has_package $guard || dpkg --purge --force-remove-protected $guard > /dev/null 2>&1 || true
    groupdel stellar 2> /dev/null || true
    systemctl daemon-reload
}

command=$1
shift
case $command in
    install) install_node "$@" ;;
    firewall) open_firewall "$@" ;;
    listen) listen_ports "$@" ;;
    send) send_to_ports "$@" ;;
    upload) save_upload "$@" ;;
    facts | doctor | repair | grant | configure | start | restart | received | reach) "$command" "$@" ;;
    recent_commands | retire_identity | retire_store | upgrade | replace | stop | uninstall) "$command" "$@" ;;
    *) fail "unknown command: $command" ;;
esac
