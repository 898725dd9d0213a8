# Shared functions for the benchmarks. They set up a private network namespace, containerd, registry and daemon, and remove
# them at exit. Source this file, call bench_setup, and then call the start_* functions that you need.
# STELLAR_BIN names a directory of binaries to measure instead of bin. The lab tool is then built only if it is missing.
# shellcheck shell=bash disable=SC2034 # The scripts that source this file use its variables.

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
source "$root/scripts/lib.sh"
pids=()
namespaces=()

fail() { echo "bench: $*" >&2; exit 1; }

now_ms() { local t=$EPOCHREALTIME; echo $(((${t/[.,]/}) / 1000)); }

# median NUMBER...
median() { printf '%s\n' "$@" | sort -n | awk '{a[NR] = $1} END {print (NR % 2) ? a[(NR + 1) / 2] : (a[NR / 2] + a[NR / 2 + 1]) / 2}'; }

# ratio A B: A / B with two decimals.
ratio() { awk -v a="$1" -v b="$2" 'BEGIN {printf "%.2f", a / b}'; }

# paired "A..." "B...": the median of the per-round ratios A / B. Pairing by round cancels out drift in the machine's speed.
# shellcheck disable=SC2046,SC2086
paired() { printf '%.2f' "$(median $(paste <(printf '%s\n' $1) <(printf '%s\n' $2) | awk '{print $1 / $2}'))"; }

# within SECONDS PROGRAM...: runs a program, and stops it if it takes longer.
within() {
    local status=0
    timeout --foreground --kill-after=5 "$@" || status=$?
    case $status in 124 | 137) echo "bench: did not finish within $1 seconds: ${*:2}" >&2 ;; esac
    return $status
}

progress() { echo "bench: $*" >&2; }

# wait_for SECONDS WHAT COMMAND...: retries the command until it succeeds. On timeout, prints the end of $work/WHAT.log and exits.
wait_for() {
    local end=$((SECONDS + $1)) what=$2
    shift 2
    until "$@" > /dev/null 2>&1; do
        [ $SECONDS -lt $end ] || { tail -n 20 "$work/$what.log" >&2; fail "$what is not ready; its last lines are above"; }
        sleep 0.05
    done
}

# Sets $bin and $work.
prepare() {
    [ "$(id -u)" = 0 ] || fail "needs root for network namespaces"
    bin=${STELLAR_BIN:-$root/bin}
    [ -x "$bin/stellar" ] || fail "$bin/stellar does not exist; run: make release"
    work=$(mktemp -d /tmp/stellar-bench.XXXXXX)
}

bench_setup() {
    prepare
    netns=stellar-bench-$$
    add_netns "$netns"
    trap bench_teardown EXIT
}

# add_netns NAME: creates a network namespace, which bench_teardown removes.
add_netns() {
    ip netns add "$1"
    namespaces+=("$1")
    ip -n "$1" link set lo up
}

# lab_setup NODES: starts a multi-node lab with the release binaries, and removes it at exit. Use it instead of bench_setup.
lab_setup() {
    prepare
    prefix=bst$$
    progress "building and starting the lab"
    [[ -n ${STELLAR_BIN:-} && -x $root/.build/debug/stellar-lab ]] ||
        quietly within 1800 "$root/scripts/build/debug.sh" --product stellar-lab || fail "cannot build stellar-lab"
    trap lab_teardown EXIT
    STELLAR_PROGRAMS=$bin lab up --nodes "$1" > "$work/lab.log" 2>&1 || { cat "$work/lab.log" >&2; fail "the lab does not start"; }
}
lab_teardown() {
    kill $(jobs -p) 2> /dev/null || true
    lab clean > /dev/null 2>&1 || true
    rm -rf "$work"
}
lab() { within 600 "$root/.build/debug/stellar-lab" "$@" --directory "$work/lab" --prefix "$prefix"; }
# on NODE ARGUMENT...: runs sctl against a lab node.
on() { "$bin/sctl" --addr "unix://$work/lab/$1/state/stellar.sock" "${@:2}"; }
# in_host NODE COMMAND...
in_host() { nsenter --net="/run/netns/${prefix}n$1" -- "${@:2}"; }
# Sends the lab's backups to $work/backups, with the password in $work/password.
set_up_backups() {
    openssl rand -hex 16 > "$work/password"
    mkdir "$work/backups"
    quietly on 0 backups setup "$work/backups" --password-file "$work/password"
}

# add_link NAME NAMESPACE NAMESPACE: joins the namespaces with a link of 200 Mbit/s and a round trip of $round_trip_ms.
# Its device is NAME-a in the first, and NAME-b in the other.
round_trip_ms=50
add_link() {
    echo "$round_trip_ms 0 200" > "$work/quality"
    nsenter --net="/run/netns/$2" /usr/bin/python3 "$root/scripts/lab/uplink.py" "$work" "$1-a" "$1-b" > /dev/null 2>&1
    ip -n "$2" link set dev "$1-b" netns "$3"
    ip -n "$2" link set dev "$1-a" up
    ip -n "$3" link set dev "$1-b" up
}

# Creates the namespace $netns at the far end of such a link from a lab of two nodes, and logs in from there as an admin.
connect_laptop() {
    netns=${prefix}laptop
    trap 'ip netns delete "$netns" 2> /dev/null || true; lab_teardown' EXIT
    ip netns add "$netns"
    ip -n "$netns" link set lo up
    add_link far "${prefix}hub" "$netns"
    ip -n "${prefix}hub" address add 10.78.1.1/24 dev far-a
    inside ip address add 10.78.1.2/24 dev far-b
    # With a default route, sctl would wait for the lookup of the apps' host names, which nothing here answers.
    inside ip route add 10.77.0.0/24 via 10.78.1.1
    nsenter --net="/run/netns/${prefix}hub" sysctl -qw net.ipv4.ip_forward=1
    for node in 0 1; do in_host $node ip route add 10.78.1.0/24 via 10.77.0.254; done
    mkdir "$work/home"
    (umask 077 && on 0 access grant laptop --role admin > "$work/login" 2> /dev/null)
    quietly laptop login "$work/login"
}
laptop() { inside env HOME="$work/home" "$bin/sctl" "$@"; }

# Runs a command in the benchmark's network namespace. Avoids `ip netns exec`, whose private mount namespace would hide mounts.
inside() { nsenter --net="/run/netns/$netns" -- "$@"; }

# background NAME COMMAND...: starts the command in that namespace, logging to $work/NAME.log. It is killed at exit.
background() {
    local name=$1
    shift
    # exec, so that $! is the pid of the command and not of a shell.
    (exec nsenter --net="/run/netns/$netns" -- "$@") > "$work/$name.log" 2>&1 &
    pids+=($!)
    pid=$!
}

start_containerd() {
    mkdir -p "$work/certs.d"
    cat > "$work/containerd.toml" <<END
version = 2
root = "$work/containerd/root"
state = "$work/containerd/state"
disabled_plugins = ["io.containerd.grpc.v1.cri"]
[grpc]
  address = "$work/containerd.sock"
[ttrpc]
  address = "$work/containerd.sock.ttrpc"
END
    background containerd containerd --config "$work/containerd.toml"
    containerd_pid=$pid
    ctr=(ctr --address "$work/containerd.sock" --namespace "${1:-default}")
    wait_for 20 containerd ctr --address "$work/containerd.sock" version
}

start_registry() {
    cat > "$work/registry.yml" <<END
version: 0.1
log: {level: error}
storage: {filesystem: {rootdirectory: $work/registry}, delete: {enabled: true}}
http: {addr: "127.0.0.1:5000"}
END
    background registry docker-registry serve "$work/registry.yml"
    wait_for 20 registry inside curl -sf http://127.0.0.1:5000/v2/
}

# Pushes a Redis image to the registry, and sets $image to its name.
push_image() {
    image=127.0.0.1:5000/bench/redis:latest
    inside "$root/scripts/demo/make-image.sh" "$image" > /dev/null
}

start_stellar() {
    background stellar env PATH="$bin:$PATH" "$bin/stellar" server --bind-addr 127.0.0.1 --advertise-addr 127.0.0.1 \
        --overlay routes --data-dir "$work/stellar" --state-dir "$work/state" --containerd-addr "$work/containerd.sock" "$@"
    stellar_pid=$pid
    wait_for 20 stellar inside "$bin/sctl" version
}

# The baseline ("floor") for one networked container: create a network namespace, run the CNI bridge plugin with host-local,
# and run `ctr run -d`. These functions use $netns and $ctr. Container IDs must start with $floors to be cleaned up.
floors=bench-$$-
floor_cni() { # floor_cni ADD|DEL ID
    local plugins=/usr/lib/cni
    local netconf='{"cniVersion":"0.3.1","name":"floor","type":"bridge","bridge":"floor0","isGateway":true,"ipMasq":true,"hairpinMode":true,"ipam":{"type":"host-local","dataDir":"'$work/ipam-$netns'","ranges":[[{"subnet":"10.99.0.0/16"}]],"routes":[{"dst":"0.0.0.0/0"}]}}'
    echo "$netconf" | inside env CNI_COMMAND="$1" CNI_CONTAINERID="$2" CNI_NETNS="/run/netns/$2" CNI_IFNAME=eth0 \
        CNI_PATH=$plugins $plugins/bridge > /dev/null
}
floor_up() { # floor_up ID IMAGE
    ip netns add "$1"
    floor_cni ADD "$1"
    inside "${ctr[@]}" run -d --with-ns "network:/run/netns/$1" "$2" "$1" sleep 1000
}
floor_down() { # floor_down ID
    inside "${ctr[@]}" tasks kill -s KILL "$1" > /dev/null 2>&1 || true
    inside "${ctr[@]}" tasks rm --force "$1" > /dev/null 2>&1 || true
    inside "${ctr[@]}" containers rm "$1" > /dev/null
    floor_cni DEL "$1"
    ip netns delete "$1"
}

# record KEY RATIO: passes one of the ratios in ratios.tsv to quick.sh.
record() { echo "$1 $2" >> "${BENCH_RATIOS:-/dev/null}"; }

report() { # report WHAT OURS FLOOR [KEY]
    printf '%-44s %6s ms   floor %6s ms   ratio %s\n' "$1" "$2" "$3" "$(ratio "$2" "$3")"
    [ $# = 3 ] || record "$4" "$(ratio "$2" "$3")"
}

# pss_mb PID...: the processes' memory, in which a shared page counts in proportion (proc(5), smaps_rollup).
pss_mb() { for pid in "$@"; do cat "/proc/$pid/smaps_rollup"; done | awk '$1 == "Pss:" {sum += $2} END {printf "%.1f", sum / 1024}'; }

# cpu_per_second SECONDS PID...: the milliseconds of CPU time that the processes and their exited children use per second.
cpu_per_second() {
    local seconds=$1 before
    shift
    ticks() { for pid in "$@"; do cat "/proc/$pid/stat"; done | awk '{sum += $14 + $15 + $16 + $17} END {print sum}'; }
    before=$(ticks "$@")
    sleep "$seconds"
    awk -v used=$(($(ticks "$@") - before)) -v hz="$(getconf CLK_TCK)" -v s="$seconds" 'BEGIN {printf "%.1f", used * 1000 / hz / s}'
}

# The pids of this run's daemons, nameservers and log writers.
stellar_pids() { pgrep -f "^[^ ]*/stellar (server|nameserver) .*${work##*/}|^$work/[^ ]*/stellar-log"; }

bench_teardown() {
    local pid task name device
    set +e
    # The daemon would restart the tasks that are removed below.
    [ -z "${stellar_pid:-}" ] || { kill "$stellar_pid"; wait "$stellar_pid"; } 2> /dev/null
    # Some benchmarks do not start containerd, and ctr would wait ten seconds for it.
    if [ -S "$work/containerd.sock" ]; then
        for task in $(ctr --address "$work/containerd.sock" --namespace default tasks ls -q 2> /dev/null); do
            ctr --address "$work/containerd.sock" --namespace default tasks rm --force "$task" > /dev/null 2>&1
        done
    fi
    for ((i = ${#pids[@]} - 1; i >= 0; i--)); do
        kill "${pids[i]}" 2> /dev/null
        for _ in $(seq 100); do kill -0 "${pids[i]}" 2> /dev/null || break; sleep 0.05; done
        kill -9 "${pids[i]}" 2> /dev/null
    done
    # Unmount only this run's mounts, which are all below $work.
    awk -v w="$work/" 'index($2, w) == 1 {print $2}' /proc/mounts | sort -r | while read -r m; do umount -l "$m"; done
    # An interrupted baseline run leaves its network namespaces behind.
    for name in $(ip netns list | awk -v p="$floors" 'index($1, p) == 1 {print $1}'); do ip netns delete "$name"; done
    for name in "${namespaces[@]}"; do
        # Delete the WireGuard devices first, so that the wireguard-go processes exit and release the namespace.
        for device in $(ip -n "$name" -o link | grep -oE ' wg[^:@]+'); do ip -n "$name" link delete "$device"; done
        ip netns delete "$name"
    done
    rm -rf "$work"
}

# time_transfer COMMAND...: flushes earlier writes, runs the command, and prints its milliseconds.
time_transfer() {
    local start
    sync
    start=$(now_ms)
    quietly "$@" || fail "failed: $*"
    echo $(($(now_ms) - start))
}
