#!/usr/bin/env bash
# servers.sh COMMAND: runs bare Debian servers as system containers, and a laptop that reaches them over SSH. Each machine has
# its own filesystem and systemd. For test-servers.sh and `make lab SERVERS=2`.
#
#   up [COUNT]        starts the laptop and COUNT (2) new servers: server1 at 203.0.113.7, server2 at 203.0.113.8, and so on
#   up PLACE...       the same, with one server at each PLACE (see below), as in `up public cloud site1 site1`
#   console N COMMAND...  runs a command on server N without using the network
#   dns NAME N        points a DNS name to server N
#   run [COMMAND...]  runs a command on the laptop, such as `ssh root@server1`, or opens a shell there
#   router COMMAND... runs a command in the router's network namespace, such as `ip link set server2 down`
#   release BINARIES  makes a signed release of the binaries, serves it from the router, and prints its URL
#   cut N             cuts the power of server N, by killing all its processes
#   boot N            starts or restarts server N, and waits for ssh
#   shrink N MEMORY DISK  restarts server N with this much memory and disk space, in MiB. It works once for each server.
#   destroy N         removes server N and its disk
#   new-laptop        replaces the laptop with a bare one, which has the same SSH key and SERVERS_DIR/work
#   down              removes everything except the cached image
#   image             only builds the image, in .build/servers
#
# The places are:
#   public            The server has its public address on its interface.
#   cloud             1:1 NAT, as on AWS. The interface has only a private address: 10.0.0.7 for server1, and so on.
#   site1 to site9    A LAN behind NAT with random ports, at 198.51.100.1 to 9. server1 would be 192.168.0.7, and so on.
#                     Only port 2200+N is forwarded, to sshd on server N. The laptop's SSH configuration knows that port.
#
# Each site has these commands:
#   site1 quality MS PERCENT [MBIT]  sets the uplink's round trip, and its packet loss and speed in each direction
#   site1 cut | restore           cuts or restores the uplink
#   site1 new-address             changes the public address, which breaks all connections
#   site1 close-ssh | open-ssh    removes or restores the forwarded ports
#   site1 run COMMAND...          runs a command on the LAN, in the gateway's network namespace
#
# The laptop is behind NAT. The router has no link to this machine's network, and plays the internet:
#   - DNS: NAME.example.com is server1, and NAME.serverN.example.com is server N.
#   - Docker Hub, with the images nginx and redis. The laptop can push more.
#   - Let's Encrypt, played by Pebble. The laptop trusts its certificates.
#
# SERVERS_DIR (/var/tmp/stellar-servers) holds the disks. To run a second set of servers, give it a SERVERS_DIR with a different
# base name. SERVERS_DIR/work is shared with the laptop. See `server-image.sh --help` for the users and packages.
# SERVERS_SUITE is bookworm (Debian 12, the default) or trixie (Debian 13).
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"

scripts=$(realpath "$(dirname "$0")/..")
dir=$(realpath --canonicalize-missing --no-symlinks "${SERVERS_DIR:-/var/tmp/stellar-servers}")
lab=$(basename "$dir")
more_packages='buildah docker.io jq wireguard-go'
image=$(dirname "$scripts")/.build/servers/$(cat "$scripts/lab/server-image.sh" - <<< "$more_packages" | sha256sum | cut -c1-12)${SERVERS_SUITE:+-$SERVERS_SUITE}
# A running lab keeps the image that it started with.
[ ! -e "$dir/image" ] || [ "${1:-}" = image ] || image=$(< "$dir/image")
gateway=203.0.113.1

fail() { echo "servers: $*" >&2; exit 1; }
runc() { command runc --root "/run/$lab-runc" "$@"; }
address() { echo "203.0.113.$((6 + $1))"; }
in_network() { nsenter "--net=/run/netns/$lab-$1" env no_proxy='*' NO_PROXY='*' "${@:2}"; }
source "$scripts/lab/nat-lib.sh"

build_image() (
    mkdir -p "$(dirname "$image")"
    exec 9> "$image.lock"
    flock 9
    [ ! -d "$image" ] || exit 0
    echo "servers: building the image, which takes a minute or two"
    rm -rf "$image.new"
    # The image has setuid programs that get no security updates, so other users must not reach them.
    mkdir -m 700 "$image.new"
    MORE_PACKAGES=$more_packages "$scripts/lab/server-image.sh" "${SERVERS_SUITE:-bookworm}" "$image.new/root"
    # These units would change the kernel, which belongs to this machine.
    quietly chroot "$image.new/root" systemctl mask apparmor.service systemd-binfmt.service proc-sys-fs-binfmt_misc.automount \
        systemd-modules-load.service getty.target
    mv "$image.new/root/srv/packages" "$image.new"
    mv "$image.new" "$image"
)

# start_container NAME SCRIPT [BIND...]: runs a shell script as process 1. Each BIND has the form SOURCE:TARGET:ro|rw.
start_container() {
    jq -n --arg lab "$lab" --arg name "$1" --arg script "$2" -f "$scripts/lab/server-container.jq" --args "${@:3}" \
        > "$dir/$1/config.json"
    runc run --detach --bundle "$dir/$1" "$1" < /dev/null >> "$dir/$1/console" 2>&1 ||
        fail "cannot start $1: $(tail -n 5 "$dir/$1/console")"
}

create_network() {
    ip netns add "$lab-router"
    in_network router ip -batch - << END
link set lo up
link add internet address 02:00:00:00:00:01 up type bridge
address add $gateway/24 dev internet
link add home up type bridge
address add 192.168.1.1/24 dev home
route add blackhole 198.51.100.0/24
END
    in_network router sysctl -qw net.ipv4.ip_forward=1
    in_network router nft -f - << END
table ip home {
    chain translate { type nat hook postrouting priority srcnat; ip saddr 192.168.1.0/24 oifname != { home, lo } snat to $gateway; }
    chain protect { type filter hook forward priority filter; oifname home ct state new drop; }
}
END
}

configure_services() (
    cd "$dir/router"
    local key=(-newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 365) number
    quietly openssl req -x509 "${key[@]}" -subj '/CN=Lab CA' -keyout ca.key -out ca.crt
    quietly openssl req -x509 "${key[@]}" -subj /CN=router -CA ca.crt -CAkey ca.key -keyout tls.key -out tls.crt \
        -addext basicConstraints=CA:FALSE -addext 'subjectAltName=DNS:*.docker.io,DNS:*.api.letsencrypt.org,IP:127.0.0.1'
    mkdir hosts
    printf '%s\n' no-resolv no-hosts addn-hosts=/srv/hosts pid-file=/srv/dnsmasq.pid \
        log-facility=- 'local=/#/' "address=/docker.io/letsencrypt.org/$gateway" \
        "address=/example.com/$(address 1)" > dnsmasq.conf
    for number in $(seq "$1"); do echo "address=/server$number/server$number.example.com/$(address "$number")"; done >> dnsmasq.conf
    echo '{version: 0.1, log: {level: error}, storage: {filesystem: {rootdirectory: registry}},
        http: {addr: "127.0.0.1:5000", relativeurls: true}}' > registry.yml
    echo '{"pebble": {"listenAddress": "127.0.0.1:14000", "managementListenAddress": "127.0.0.1:15000",
        "certificate": "tls.crt", "privateKey": "tls.key", "httpPort": 80, "tlsPort": 443}}' > pebble.json
    cat > nginx.conf << 'END'
user root; pid nginx.pid; events {}
http {
    access_log off; client_max_body_size 0; proxy_set_header Host $host;
    ssl_certificate tls.crt; ssl_certificate_key tls.key;
    server { listen 8000; root /srv/release; }
    server { listen 443 ssl; location / { proxy_pass http://127.0.0.1:5000; } }
    server {
        listen 443 ssl; server_name *.letsencrypt.org;
        location / { rewrite ^/directory$ /dir break; proxy_pass https://127.0.0.1:14000; }
    }
}
END
)

# The router's services are programs of this machine. They run in a container too, so that they stop like the others.
start_services() {
    local name
    mkdir -p "$dir"/router/root/var/lib/nginx
    cp -d /bin /lib* /sbin "$dir/router/root"
    # By default, Pebble sleeps before each validation and rejects some nonces.
    start_container router 'cd /srv; dnsmasq -C dnsmasq.conf; nginx -p /srv -c nginx.conf -e stderr
        docker-registry serve registry.yml &
        PEBBLE_VA_NOSLEEP=1 PEBBLE_WFE_NONCEREJECT=0 exec pebble -config pebble.json -dnsserver 127.0.0.1:53' \
        /usr:/usr:ro /etc:/etc:ro "$dir/router:/srv:rw"
    eventually in_network router curl -fsS --cacert "$dir/router/ca.crt" -o "$dir/router/pebble.crt" https://127.0.0.1:15000/roots/0
    eventually in_network router curl -fsS http://127.0.0.1:5000/v2/
    for name in nginx redis; do quietly in_network router "$scripts/demo/make-image.sh" "127.0.0.1:5000/library/$name" $name; done
}

create_disk() {
    local root=$dir/$1/root
    mkdir "$dir/$1"
    cp -a --reflink=auto "$image/root" "$root"
    echo "$1" > "$root/etc/hostname"
    printf '127.0.0.1 localhost\n127.0.1.1 %s\n' "$1" > "$root/etc/hosts"
    echo "nameserver $gateway" > "$root/etc/resolv.conf"
    tr -d - < /proc/sys/kernel/random/uuid > "$root/etc/machine-id"
    install -D -m 644 -t "$root/usr/local/share/ca-certificates" "$dir"/router/{ca,pebble}.crt
    install -m 644 "$dir/key.pub" "$root/etc/ssh/laptop.pub"
}

# power_on NAME GATEWAY:BRIDGE ADDRESS [BIND...]. Each boot gets a new network namespace, so that no routes or firewall rules survive.
power_on() {
    ip netns add "$lab-$1"
    in_network "${2%:*}" ip link add "$1" master "${2#*:}" up type veth \
        peer name eth0 address "$(printf 02:00:00:00:00:%02x "${3##*.}")" netns "$lab-$1"
    printf '%s\n' 'link set lo up' 'link set eth0 up' "address add $3/24 dev eth0" "route add default via ${3%.*}.1" |
        in_network "$1" ip -batch -
    # Only the network's sysctls are private to a container.
    start_container "$1" 'mount --bind /proc/sys/net /proc/sys/net
        mount --rbind /proc/sys /proc/sys; mount -o remount,bind,ro /proc/sys
        cat /proc/sys/kernel/random/uuid > /run/boot_id; mount --bind /run/boot_id /proc/sys/kernel/random/boot_id
        mount --make-rshared /; exec /sbin/init' "$image/packages:/srv/packages:ro" "${@:4}"
}

power_on_server() {
    case $(place "$1") in
        public) power_on "server$1" router:internet "$(address "$1")" ;;
        cloud) power_on "server$1" "cloud$1:lan" "10.0.0.$((6 + $1))" ;;
        *) power_on "server$1" "$(place "$1"):lan" "192.168.0.$((6 + $1))" ;;
    esac
    [ -e "$dir/server$1/memory" ] || return 0
    local bytes
    bytes=$(< "$dir/server$1/memory")
    runc update --memory "$bytes" --memory-swap "$bytes" "server$1"
    console "$1" mount --bind /etc/meminfo /proc/meminfo
}

# shrink N MEMORY DISK. A cgroup limit does not show in /proc/meminfo, so the server gets a copy with constant values.
shrink() {
    local server=$dir/server$1
    [[ ${*:2} =~ ^[1-9][0-9]*\ [1-9][0-9]*$ ]] || fail "give the memory and the disk size in MiB, as in: shrink 1 1024 4096"
    [ ! -e "$server/disk" ] || fail "server$1 has already been shrunk"
    power_off "server$1"
    echo $(($2 << 20)) > "$server/memory"
    printf '%s: %s kB\n' MemTotal $(($2 << 10)) MemFree $(($2 << 9)) MemAvailable $(($2 << 9)) Buffers 0 Cached 0 \
        > "$server/root/etc/meminfo"
    # systemd mounts a new /proc for the daemon.
    install -D -m 644 <(printf '[Service]\nBindReadOnlyPaths=/etc/meminfo:/proc/meminfo\n') \
        "$server/root/etc/systemd/system/stellar.service.d/meminfo.conf"
    quietly mkfs.ext4 -d "$server/root" "$server/disk" "$3M"
    mount -o loop "$server/disk" "$server/root"
    "$0" boot "$1"
}

# power_off NAME. Deleting the container also removes the cgroups of the containers inside it.
power_off() {
    # The link goes first, because a machine that loses power does not close its connections.
    in_network "$1" ip link delete eth0 2> /dev/null || true
    eventually runc delete --force "$1"
    [ ! -e "/run/netns/$lab-$1" ] || ip netns delete "$lab-$1"
}

run() {
    local pid start=$dir/work
    pid=$(runc state laptop 2> /dev/null | jq -e '.pid | select(. > 0)') || fail "no lab is running; start one with: $0 up"
    [[ $PWD != "$start"/* ]] || start=$PWD
    nsenter --target "$pid" --all env -i -C "$start" HOME=/root TERM="${TERM:-dumb}" PATH=/usr/local/bin:/usr/sbin:/usr/bin \
        BUILDAH_ISOLATION=chroot STORAGE_DRIVER=vfs "${@:-bash}"
}

console() {
    local pid
    pid=$(runc state "server$1" 2> /dev/null | jq -e '.pid | select(. > 0)') || fail "server$1 is off; start it with: $0 boot $1"
    nsenter --target "$pid" --all env -i HOME=/root TERM="${TERM:-dumb}" PATH=/usr/local/bin:/usr/sbin:/usr/bin "${@:2}"
}

# systemd empties /tmp while it boots, which would break a running apt.
wait_for_laptop() { eventually run systemctl is-active multi-user.target; }

wait_for_ssh() { eventually run ssh -n -o ConnectTimeout=5 "root@server$1" true; }

configure_ssh() {
    local number=0 place
    printf 'StrictHostKeyChecking accept-new\nLogLevel error\n'
    while read -r place; do
        number=$((number + 1))
        [[ $place != site* ]] || printf 'Host server%s\n  HostName %s\n  Port %s\n' $number "$(site_address "$place")" $((2200 + number))
    done < "$dir/places"
} > "$dir/laptop/root/root/.ssh/config"

create_laptop() {
    create_disk laptop
    install -D -m 600 "$dir/key" "$dir/laptop/root/root/.ssh/id_ed25519"
    configure_ssh
    power_on laptop router:home 192.168.1.2 "$dir/work:$dir/work:rw"
    wait_for_laptop
    quietly run sh -c 'apt-get update && apt-get install -y --no-install-recommends ca-certificates curl jq' < /dev/null ||
        fail "cannot install the laptop's packages; remove the lab with: $0 down"
}

destroy() {
    power_off "$1"
    ! mountpoint -q "$dir/$1/root" || umount --lazy "$dir/$1/root"
    rm -rf --one-file-system "${dir:?}/$1"
}

up() {
    local number place
    # shellcheck disable=SC2046 # Each place is a word.
    [[ ! $* =~ ^[1-9][0-9]?$ ]] || set -- $(seq "$1" | sed 's/.*/public/')
    for place in "$@"; do
        [[ $place =~ ^(public|cloud|site[1-9])$ ]] ||
            fail "give a number of servers from 1 to 99, or their places (public, cloud, site1 to site9), not '$place'"
    done
    [ ! -e "$dir" ] || fail "$dir already has servers; remove them first with: $0 down"
    "$scripts/build/packages.sh" servers
    build_image
    umask 022
    mkdir -m 700 "$dir"
    touch "$dir/.stellar-lab"
    echo "$image" > "$dir/image"
    mkdir "$dir/router" "$dir/work"
    ssh-keygen -q -t ed25519 -N '' -f "$dir/key"
    create_network
    printf '%s\n' "$@" > "$dir/places"
    for number in $(servers_at cloud); do create_cloud "$number"; done
    for place in $(sort -u "$dir/places" | grep site); do create_site "$place"; done
    configure_services $#
    start_services
    for number in $(seq $#); do
        create_disk "server$number"
        power_on_server "$number"
    done
    create_laptop
    for number in $(seq $#); do wait_for_ssh "$number"; done
}

down() {
    local machine
    [ -e "$dir" ] || return 0
    echo "servers: removing the servers, the laptop and $dir/work"
    remove_gateways
    for machine in "$dir"/{server*,laptop,router}; do [ ! -d "$machine" ] || destroy "${machine##*/}"; done
    # The hidden marker goes last, so that an interrupted run can be repeated.
    rm -rf --one-file-system "${dir:?}"/* "/run/$lab-runc" "$dir"
}

[ "$(id -u)" = 0 ] || fail "needs root for containers and network namespaces"
[[ ! -L $dir && (! -e $dir || (-O $dir && -e $dir/.stellar-lab)) ]] ||
    fail "$dir exists and is not a lab; set SERVERS_DIR to a path that does not exist yet"
command=${1:-}
shift || true
case $command in cut | boot | shrink | destroy | console) [ -d "$dir/server${1:-}" ] || fail "there is no server${1:-}; give the number of a server, as in: $command 1" ;; esac
case $command in
    up) up "${@:-2}" ;;
    console) console "$@" ;;
    site[1-9]) site "$command" "$@" ;;
    dns)
        [[ $* =~ ^[a-z0-9.-]+\ [1-9][0-9]?$ ]] || fail "give a name and the number of a server, as in: dns shop.example.com 2"
        install -m 644 <(echo "$(address "$2") $1") "$dir/router/hosts/$1"
        runc exec router sh -c 'kill -HUP $(cat /srv/dnsmasq.pid)' < /dev/null
        ;;
    run) run "$@" ;;
    router) in_network router "$@" ;;
    cut) power_off "server$1" ;;
    boot)
        power_off "server$1"
        power_on_server "$1"
        # The laptop may have no way to reach a site.
        if [[ $(place "$1") == site* ]]; then eventually console "$1" systemctl is-active ssh; else wait_for_ssh "$1"; fi
        ;;
    shrink) shrink "$@" ;;
    destroy) destroy "server$1" ;;
    release)
        rm -rf "$dir/router/release"
        [ -e "$dir/signing-key" ] || ssh-keygen -q -t ed25519 -N '' -f "$dir/signing-key"
        "$scripts/test/pin-caddy.sh" "$dir/caddy"
        STELLAR_CADDY_PINS=$dir/caddy/caddy.pins STELLAR_RELEASE_URL=http://$gateway:8000 STELLAR_SIGNING_KEY=$dir/signing-key \
            quietly "$scripts/build/dist.sh" "$dir/router/release" "${1:?name a directory with stellar and sctl}"
        echo "http://$gateway:8000"
        ;;
    new-laptop)
        destroy laptop
        create_laptop
        ;;
    down) down ;;
    image) build_image ;;
    *) fail "unknown command '$command'; see scripts/lab/servers.sh --help" ;;
esac
