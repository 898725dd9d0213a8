#!/usr/bin/env bash
# packages.sh SET...: installs the missing Debian packages in each SET (build, unit, run, demo, package, servers, test, full, vm,
# pictures, bench).
#
# Does not run apt if everything is already installed. The packages' services (such as Redis, the registry and Serf) are not
# started or enabled, because the demo and the tests start their own instances.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/../.."

# First the packages that the Swift toolchain needs to start and to link, then the C libraries.
build="binutils ca-certificates git libc6-dev libjemalloc2 libncurses6 libstdc++-12-dev libuuid1 libxml2 zlib1g
    libcurl4-openssl-dev libnghttp2-dev libseccomp-dev libsqlite3-dev libssl-dev libyaml-dev pkg-config zlib1g-dev"
# Programs that lint and the unit tests start.
unit="bubblewrap curl eslint iproute2 mypy node-chalk node-js-yaml node-strip-ansi node-text-table openssl procps python3 python3-pip
    restic rsync shellcheck tzdata zstd"
run="bubblewrap ca-certificates containerd containernetworking-plugins iproute2 iptables nftables openssh-client pigz procps restic rsync runc tini tzdata zstd"
demo="busybox-static caddy curl dnsutils docker-registry redis-server redis-tools"
package="binutils ca-certificates curl dpkg-dev libnghttp2-dev libyaml-dev openssh-client python3"
servers="$demo apt-utils dnsmasq-base e2fsprogs iproute2 jq mmdebstrap nftables nginx openssh-client openssl pebble procps python3 runc skopeo"
# `make test`, and `make test FULL=1`.
test="$unit $run $demo buildah e2fsprogs fish libprotobuf-dev nghttp2-client openssh-server postgresql python3-croniter python3-grpcio
    python3-grpc-tools python3-jsonschema python3-pkg-resources python3-protobuf sqlite3 strace tmux wireguard-go wireguard-tools zsh"
full="$test $servers $package chromium chromium-driver golang-github-hashicorp-memberlist-dev golang-go golang-golang-x-net-dev
    gunicorn knot knot-dnsutils ldnsutils lego libnss3-tools lintian musl-tools podman prometheus protobuf-compiler
    protobuf-compiler-grpc python3-flask python3-psycopg2 rsyslog serf systemd"
vm="apt-utils buildah busybox-static curl e2fsprogs mmdebstrap nftables openssh-client openssl python3 qemu-system-x86 qemu-utils
    redis-server redis-tools"
bench="$full iperf3 wrk xfsprogs"
# Packages that Debian starts as services.
services="caddy docker-registry knot nginx postgresql prometheus redis-server rsyslog serf"

fail() { echo "packages: $*" >&2; exit 1; }

wanted=""
for set in "$@"; do
    case $set in
        # Swift cannot be installed with apt, so check for it before installing anything else.
        build) scripts/build/swift-version.sh --there; wanted+=" $build" ;;
        unit) wanted+=" $unit" ;;
        run) wanted+=" $run" ;;
        demo) wanted+=" $demo" ;;
        test) wanted+=" $test" ;;
        full) wanted+=" $full" ;;
        package) wanted+=" $package" ;;
        servers) wanted+=" $servers" ;;
        vm) wanted+=" $vm" ;;
        pictures) wanted+=" chromium chromium-driver fonts-inter termtosvg" ;;
        bench) wanted+=" $bench" ;;
        *) fail "unknown set '$set'; the sets are build, unit, run, demo, package, servers, test, full, vm, pictures and bench" ;;
    esac
done

is_installed() { [ "$(dpkg-query -W -f '${db:Status-Status}' "$1" 2> /dev/null)" = installed ]; }

missing=""
for package in $(printf '%s\n' $wanted | sort -u); do
    is_installed "$package" || missing+=" $package"
done
[ -n "$missing" ] || exit 0

command -v apt-get > /dev/null || fail "cannot install packages: this machine has no apt-get; install by hand:$missing"
[ "$(id -u)" = 0 ] || fail "needs root to install:$missing; run: sudo apt-get install$missing"

# Debian starts no services during an installation if policy-rc.d exits with 101.
policy=/usr/sbin/policy-rc.d
if [ ! -e $policy ]; then
    printf '#!/bin/sh\nexit 101\n' > $policy
    chmod 755 $policy
    trap 'rm -f $policy' EXIT
fi

echo "packages: installing$missing"
log=$(mktemp)
export DEBIAN_FRONTEND=noninteractive
# An interrupted run can leave packages unconfigured. On a new machine, another apt process may hold the lock.
install() {
    dpkg --configure -a &&
        apt-get update -o Acquire::http::Timeout=20 &&
        apt-get install -y --no-install-recommends -o DPkg::Lock::Timeout=300 $missing
}
if ! retry install > "$log" 2>&1; then
    if grep -qE 'Temporary failure resolving|Could not connect|Network is unreachable|[Cc]onnection (failed|timed out)' "$log"; then
        fail "cannot reach Debian's servers to install:$missing; check the network of this machine"
    fi
    grep -E '^(E|W|dpkg):' "$log" | sort -u | tail -n 10 >&2
    fail "apt-get failed to install:$missing; its output is in $log"
fi
rm -f "$log"
case $missing in *openssh-server*) systemctl disable ssh > /dev/null 2>&1 || true ;; esac
for service in $services; do
    case " $missing " in *" $service "*) systemctl disable "$service" > /dev/null 2>&1 || true ;; esac
done
