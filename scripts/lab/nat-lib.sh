# The NAT gateways of servers.sh, which sources this file. A gateway is a network namespace with a bridge `lan` and a device
# `uplink`. Its state is in $dir/gateways/NAME.
# shellcheck shell=bash disable=SC2154 # The script that sources this file sets the variables.

# place N: prints where server N is: public, cloud or siteS.
place() { sed -n "$1p" "$dir/places"; }
servers_at() { awk -v place="$1" '$0 == place {print NR}' "$dir/places"; }
site_address() { cat "$dir/gateways/$1/address"; }

# create_gateway NAME LAN_ADDRESS
create_gateway() {
    mkdir -p "$dir/gateways/$1"
    ip netns add "$lab-$1"
    in_network "$1" sysctl -qew net.ipv4.ip_forward=1 net.ipv4.conf.{all,default}.send_redirects=0 net.bridge.bridge-nf-call-iptables=0
    printf '%s\n' 'link set lo up' 'link add lan address 02:00:00:00:00:01 up type bridge' "address add $2/24 dev lan" |
        in_network "$1" ip -batch -
}

# create_cloud N: maps the public address of server N to its private address.
create_cloud() {
    local name=cloud$1 private=10.0.0.$((6 + $1)) public
    public=$(address "$1")
    create_gateway "$name" 10.0.0.1
    in_network router ip link add "$name" master internet up type veth peer name uplink netns "$lab-$name"
    printf '%s\n' 'link set uplink up' "address add $public/24 dev uplink" "route add default via $gateway" | in_network "$name" ip -batch -
    in_network "$name" nft -f - << END
table ip cloud {
    chain inbound { type nat hook prerouting priority dstnat; ip daddr $public dnat to $private; }
    chain outbound { type nat hook postrouting priority srcnat; ip saddr $private snat to $public; }
}
END
}

# create_site NAME. All sites use the same private network, as home routers do.
create_site() {
    create_gateway "$1" 192.168.0.1
    site "$1" quality 0 0
    in_network router "$scripts/lab/uplink.py" "$dir/gateways/$1" "$1" uplink < /dev/null > "$dir/gateways/$1/log" 2>&1 ||
        fail "cannot create the uplink of $1: $(tail -n 1 "$dir/gateways/$1/log")"
    # Long queues keep bursts from adding to the configured loss.
    printf '%s\n' "link set uplink netns $lab-$1" "link set $1 txqueuelen 10000 up" | in_network router ip -batch -
    printf '%s\n' 'link set uplink txqueuelen 10000 up' 'route add default dev uplink' | in_network "$1" ip -batch -
    add_site_address "$1" "198.51.100.${1#site}"
    in_network "$1" nft -f - << END
table ip site {
    chain inbound { type nat hook prerouting priority dstnat; }
    chain outbound { type nat hook postrouting priority srcnat; oifname uplink masquerade fully-random; }
    chain protect { type filter hook input priority filter; iifname uplink ct state != { established, related } drop; }
}
END
    site "$1" open-ssh
}

add_site_address() {
    in_network "$1" ip address add "$2/32" dev uplink
    in_network router ip route add "$2" dev "$1" src "$gateway"
    echo "$2" > "$dir/gateways/$1/address"
}

# site NAME ACTION [ARGUMENT...]
site() {
    local state=$dir/gateways/$1 number old
    [ -d "$state" ] || fail "there is no $1; create it with a command such as: $0 up public $1"
    case ${2:-} in
        run) in_network "$1" "${@:3}" ;;
        cut) touch "$state/down" ;;
        restore) rm -f "$state/down" ;;
        quality)
            [[ ${*:3} =~ ^[0-9]+\ [0-9]+(\.[0-9]+)?(\ [1-9][0-9]*)?$ ]] ||
                fail "give milliseconds, a percentage and optionally Mbit/s, as in: $1 quality 300 2"
            echo "${*:3}" > "$state/quality.new"
            mv "$state/quality.new" "$state/quality"
            ;;
        new-address)
            old=$(site_address "$1")
            add_site_address "$1" "198.51.100.$(((${old##*.} + 10) % 250))"
            # The kernel also forgets the connections that were masqueraded to this address.
            in_network "$1" ip address delete "$old/32" dev uplink
            in_network router ip route delete "$old"
            configure_ssh
            ;;
        open-ssh)
            for number in $(servers_at "$1"); do
                in_network "$1" nft add rule site inbound iifname uplink tcp dport $((2200 + number)) dnat to "192.168.0.$((6 + number)):22"
            done
            ;;
        close-ssh) in_network "$1" nft flush chain site inbound ;;
        *) fail "unknown action '${2:-}'; see scripts/lab/servers.sh --help" ;;
    esac
}

remove_gateways() {
    local name
    # shellcheck disable=SC2045 # The names have no spaces.
    for name in $(ls "$dir/gateways" 2> /dev/null); do
        # Deleting a site's link also stops its uplink.py.
        in_network router ip link delete "$name" 2> /dev/null || true
        [ ! -e "/run/netns/$lab-$name" ] || ip netns delete "$lab-$name"
    done
}
