#!/usr/bin/env bash
# demo.sh: sets up one node on this machine and deploys example apps (`make demo`). Installs missing packages, builds
# Stellar unless its package is installed, and starts a registry and, if needed, containerd. Leaves the apps running;
# `make demo-clean` removes everything.
# Safe to run again, even after an interruption: it reuses running services and replaces the daemon with the new build.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/../.."
. scripts/demo/demo-lib.sh

show() { # show COMMAND...: prints the command as a user would type it, then runs it
    local line="$*"
    printf '\n$> %s\n' "${line/#"$bin"\//}"
    "$@"
}

check_machine() {
    [ "$(uname -s)" = Linux ] || fail "needs Linux"
    [ "$(id -u)" = 0 ] || fail "needs root for containers; run: sudo make demo"
    command -v apt-get > /dev/null || fail "needs Debian 12: this machine has no apt-get"
}

# listeners PORT: prints `NAME (process PID)` for each process that listens on the port.
listeners() { ss -Hltnp "sport = :$1" | sed -n 's/.*users:(("\([^"]*\)",pid=\([0-9]*\).*/\1 (process \2)/p' | sort -u; }

# Fails if the port or the bridge belongs to something other than the demo.
check_free() {
    if running stellar > /dev/null; then return; fi
    local port=${api##*:}
    ! port_taken "$port" || fail "port $port is taken by $(listeners "$port" | grep . || echo 'another program'); stop it first"
    ! ip link show "$bridge" > /dev/null 2>&1 || [ -e "$demo/host/bridge" ] ||
        fail "the bridge $bridge already exists; if a stellar runs on this machine, stop it, then run: ip link delete $bridge"
}

get_programs() {
    step "Packages"
    if [ -n "$prebuilt" ]; then scripts/build/packages.sh run demo; else scripts/build/packages.sh build run demo; fi
    echo "all installed"
    check_free
    [ -z "$prebuilt" ] || return 0
    step "Build (the first one takes some minutes)"
    scripts/build/swift-version.sh
    # A debug build compiles faster than a release build, and `make test` reuses it.
    STELLAR_TARGETS='stellar sctl stellar-log' scripts/build/debug.sh 8>&-
}

prepare_directories() {
    local table
    mkdir -p "$demo"/{host,pids,log,data,registry} "$run"
    remember ip_forward "$(cat /proc/sys/net/ipv4/ip_forward)"
    remember ip6_forward "$(cat /proc/sys/net/ipv6/conf/all/forwarding 2> /dev/null)"
    remember bridge absent
    for table in nat filter mangle; do
        iptables-save 2> /dev/null | grep -q "^\*$table" || remember "$table" absent
        ip6tables-save 2> /dev/null | grep -q "^\*$table" || remember "${table}6" absent
    done
}

start_containerd() {
    if containerd_answers "$system_socket"; then
        echo "using the containerd of this machine ($system_socket), namespace $namespace"
        socket=$system_socket
        return
    fi
    socket=$demo_socket
    if running containerd > /dev/null && containerd_answers "$socket"; then
        echo "using the containerd of the demo, which runs already ($socket)"
        return
    fi
    mkdir -p "$demo/containerd"
    cat > "$demo/containerd.toml" <<TOML
version = 2
root = "$demo/containerd/root"
state = "$run/containerd/state"
disabled_plugins = ["io.containerd.grpc.v1.cri"]
[grpc]
  address = "$socket"
[ttrpc]
  address = "$socket.ttrpc"
TOML
    launch containerd containerd --config "$demo/containerd.toml"
    await containerd containerd_answers "$socket"
    echo "started a containerd for the demo ($socket)"
}

# The demo always uses its own registry, because demo-clean could not remove its images from another one.
start_registry() {
    registry_port=$(recall registry_port || true)
    if [ -n "$registry_port" ] && running registry > /dev/null && registry_answers "$registry_port"; then
        echo "using the registry of the demo, which runs already (127.0.0.1:$registry_port)"
        return
    fi
    for registry_port in $(seq 5000 5020); do
        port_taken "$registry_port" || break
    done
    echo "$registry_port" > "$demo/host/registry_port"
    cat > "$demo/registry.yml" <<YAML
version: 0.1
log: {level: warn}
storage:
  filesystem: {rootdirectory: $demo/registry}
http:
  addr: 127.0.0.1:$registry_port
YAML
    launch registry docker-registry serve "$demo/registry.yml"
    await registry registry_answers "$registry_port"
    echo "started a registry for the demo (127.0.0.1:$registry_port)"
}

# Configures the local registry as a mirror of docker.io, so that the examples work offline. The directory uses containerd's
# certs.d format, but only the daemon reads it.
provide_image() {
    # The image contains both Redis and busybox, so push it under both names.
    scripts/demo/make-image.sh "127.0.0.1:$registry_port/library/redis:alpine"
    scripts/demo/make-image.sh "127.0.0.1:$registry_port/library/busybox:latest"
    mkdir -p "$demo/certs.d/docker.io"
    cat > "$demo/certs.d/docker.io/hosts.toml" <<TOML
server = "http://127.0.0.1:$registry_port"
[host."http://127.0.0.1:$registry_port"]
  capabilities = ["pull", "resolve"]
TOML
}

# free_port PORT...: prints the first port that is free or used by the demo's proxy.
free_port() {
    local port
    for port in "$@"; do
        ! port_taken "$port" || listeners "$port" | grep -q '^caddy ' || continue
        echo "$port"
        return
    done
    fail "the ports $* are taken"
}

start_daemon() {
    stop stellar
    http=$(recall http_port || free_port 80 8080 8081)
    https=$(recall https_port || free_port 443 8443 8444)
    remember http_port "$http"
    remember https_port "$https"
    local server=("$bin/stellar" -D server --bind-addr "$node" --advertise-addr "$node")
    printf '\n$> %s\n' "${server[*]#"$bin"/}"
    # A node on the loopback address has no peers, so it needs neither a tunnel nor its UDP port.
    launch stellar "${server[@]}" --overlay routes --namespace "$namespace" --containerd-addr "$socket" \
        --data-dir "$demo/data" --state-dir "$run/state" --bridge "$bridge" --registry-hosts-dir "$demo/certs.d" \
        --proxy-http-port "$http" --proxy-https-port "$https"
    await stellar "$bin/sctl" --addr "$api" cluster nodes
    echo "(runs in the background; its output is in $demo/log/stellar)"
}

talk_to_redis() {
    local gateway address
    gateway=$(ip -4 -o address show dev "$bridge" | awk '{sub("/.*", "", $4); print $4; exit}')
    [ -n "$gateway" ] || fail "the bridge $bridge has no address (log: $demo/log/stellar)"
    show dig +short "@$gateway" example.redis.stellar
    address=$(dig +short +time=2 +tries=5 "@$gateway" example.redis.stellar | head -n 1)
    [ -n "$address" ] || fail "the nameserver at $gateway does not know example.redis.stellar"
    show redis-cli -h "$address" set greeting "hello from $(hostname)"
    # The name also resolves inside the container, whose resolv.conf points to the nameserver.
    show ctr --address "$socket" --namespace "$namespace" tasks exec --exec-id "demo-$$" example.redis.0 \
        redis-cli -h example.redis.stellar get greeting
}

# The proxy's internal CA issues certificates for names such as hello.test.
visit_page() {
    local authority="$demo/data/proxy/storage/pki/authorities/local/root.crt" port=""
    [ "$https" = 443 ] || port=":$https"
    show "$bin/sctl" --addr "$api" proxy list
    for _ in 1 2; do
        show curl --silent --show-error --retry 5 --retry-all-errors --max-time 20 --cacert "$authority" \
            --resolve "hello.test:$https:127.0.0.1" "https://hello.test$port/"
    done
}

# After a failure or Ctrl-C, prints the next steps if the demo has created anything.
stopped() {
    local status=$?
    [ $status != 0 ] && [ -d "$demo" ] || return 0
    echo "demo: interrupted; logs are in $demo/log. make demo continues; make demo-clean removes everything." >&2
}

check_machine
lock
check_free
trap stopped EXIT
trap 'exit 130' INT
trap 'exit 143' TERM
get_programs
prepare_directories
step "containerd, registry, image"
start_containerd
start_registry
provide_image
step "The first node"
start_daemon
show "$bin/sctl" --addr "$api" cluster nodes
step "Deploying an application"
show cat ./Examples/example.conf
show "$bin/sctl" --addr "$api" deploy -f ./Examples/example.conf
show "$bin/sctl" --addr "$api" ls
show "$bin/sctl" --addr "$api" apps inspect example
show "$bin/sctl" --addr "$api" nameserver list
step "Talking to it by its name"
talk_to_redis
step "A compose file, served over HTTPS"
show cat ./Examples/hello/compose.yaml
show "$bin/sctl" --addr "$api" deploy -f ./Examples/hello/compose.yaml
visit_page

cat <<TEXT

== Done

The apps keep running. Try:
  $bin/sctl ps
  $bin/sctl apps restart example
  kill -9 $(running stellar)     # kill the daemon: the apps keep running; make demo starts the daemon again
  $bin/sctl apps delete example
  make demo-clean           # removes everything
TEXT
