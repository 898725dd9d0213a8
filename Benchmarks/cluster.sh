#!/usr/bin/env bash
# cluster.sh [PART...]: benchmarks clusters of release daemons on this machine, with one network namespace per node.
#
#   apps        starts and deletes an app of nine containers on three hosts, each with its own containerd. The baseline is
#               three parallel `ctr` loops on the same containerd instances (ROUNDS=5)
#   a number    starts that many nodes without containerd, and measures list commands, write propagation, and idle memory,
#               CPU and traffic (SECONDS_AT_REST=60)
#   NODES:APPS[,APPS...]:REPLICAS
#               measures the cost of a workload. 10:0,20,100:5 runs 0, 20 and then 100 apps of five replicas on ten nodes
#
# The default parts are apps, 3, 30 and 100. Set STELLAR_LAB to the path of a stellar-lab binary to skip building it.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
bench_setup
lab=${STELLAR_LAB:-}
loops=()
directory=$work/lab prefix=slb$$
# Remove the cluster and stop the background jobs on any exit, including a failure or Ctrl-C.
trap 'clean_up' EXIT

clean_up() {
    local loop
    # Do not let a second Ctrl-C interrupt the cleanup.
    trap "" INT TERM
    for loop in "${loops[@]}"; do kill "$loop" 2> /dev/null || true; done
    [ ${#loops[@]} = 0 ] || wait "${loops[@]}" 2> /dev/null || true
    lab_down
    bench_teardown
}

# Starts the lab as a background job, because a signal interrupts `wait` but not a foreground command.
lab_up() {
    progress "starting a cluster: $*"
    STELLAR_PROGRAMS=$bin "$lab" up --directory "$directory" --prefix "$prefix" "$@" > "$work/lab.log" &
    loops=($!)
    wait "${loops[0]}" ||
        { cat "$work/lab.log" >&2; fail "cannot start the cluster"; }
    loops=()
}
lab_down() { [ -z "$lab" ] || "$lab" clean --directory "$directory" --prefix "$prefix" > /dev/null || true; }
if [ -z "$lab" ]; then
    build=("$root/scripts/build/debug.sh" --product stellar-lab)
    quietly "${build[@]}" || fail "cannot build stellar-lab"
    lab=$("${build[@]}" --show-bin-path 2> /dev/null)/stellar-lab
fi

ours() { "$bin/sctl" --addr "unix://$directory/0/state/stellar.sock" "$@"; }
# checked ROUND COMMAND...: if the command fails, prints its output and exits.
checked() {
    local round=$1
    shift
    quietly "$@" || fail "round $round failed: ${*:2}"
}

# floor NODE up|down: starts or removes three baseline containers with `ctr`, in that node's network and containerd.
floor() {
    local netns=${prefix}n$1 i
    local ctr=(ctr --address "$directory/$1/containerd/containerd.sock" --namespace "$prefix-$1")
    # Look up the image, because its name on the node includes the digest.
    local own
    own=$("${ctr[@]}" images ls -q "name~=^${image%:*}" | head -n 1)
    for i in 0 1 2; do
        case $2 in
            up) floor_up "$floors$1-$i" "$own" ;;
            down) floor_down "$floors$1-$i" ;;
        esac
    done
}
# all_floors up|down ROUND: runs `floor` on all three nodes in parallel.
all_floors() {
    local i loop failed=0
    loops=()
    for i in 0 1 2; do
        floor "$i" "$1" &
        loops+=($!)
    done
    for loop in "${loops[@]}"; do wait "$loop" || failed=1; done
    loops=()
    [ $failed = 0 ] || fail "round $2 failed: a loop of ctr ($1); its error is above"
}
# all_alive COUNT: succeeds if node 0 lists exactly COUNT nodes as alive.
all_alive() { [ "$(ours cluster nodes | grep -cw alive)" = "$1" ]; }
# Succeeds if node 0 lists all nine containers as running.
nine_run() { [ "$(ours ps | grep -cE '^nine\.[^ ]+ +[^ ]+ +running +[^ (]')" = 9 ]; }

apps() {
    local rounds=${ROUNDS:-5} round t0 t1 t2 t3 t4 t5
    local floor_up=() ours_up=() floor_down=() ours_down=()
    image=docker.io/library/busybox:latest
    lab_up --nodes 3 --containerd each
    # A daemon responds before it has discovered all other nodes, and it places containers only on nodes that it knows.
    wait_for 60 lab all_alive 3
    cat > "$work/nine.json" <<END
{"name": "nine", "services": [{"name": "main", "image": "$image", "replicas": 9, "network": true,
    "process": {"args": ["sleep", "1000"]}, "stop_grace_period": "1ms"}]}
END
    for ((round = 0; round <= rounds; round++)); do
        t0=$(now_ms); checked $round ours apps create -f "$work/nine.json"
        t1=$(now_ms)
        # A create can succeed while some replicas are still waiting for a node, which would make the timing meaningless.
        nine_run || { ours why nine >&2 || true; fail "round $round failed: not all nine containers run; the reasons are above"; }
        t2=$(now_ms); checked $round ours apps delete nine
        t3=$(now_ms); all_floors up $round
        t4=$(now_ms); all_floors down $round
        t5=$(now_ms)
        # The first round is a warm-up, and pulls the image on every node.
        [ $round = 0 ] && continue
        ours_up+=($((t1 - t0))) ours_down+=($((t3 - t2))) floor_up+=($((t4 - t3))) floor_down+=($((t5 - t4)))
    done
    report "nine containers on three hosts up" "$(median "${ours_up[@]}")" "$(median "${floor_up[@]}")"
    report "nine containers on three hosts down" "$(median "${ours_down[@]}")" "$(median "${floor_down[@]}")"
    lab_down
}

# measure WHAT ARGUMENT...: runs cluster_bench.py as a background job, so that the shell can handle signals meanwhile.
measure() {
    /usr/bin/python3 "$root/Benchmarks/cluster_bench.py" "$@" &
    loops=($!)
    wait "${loops[0]}"
    loops=()
}

# size NODES: benchmarks a cluster of that many nodes without containerd.
size() {
    local t0 t1
    t0=$(now_ms)
    lab_up --nodes "$1" --containerd none
    t1=$(now_ms)
    printf '%-52s %9s ms   (with the namespaces, and any pauses between batches)\n' "$1 nodes: until all respond" "$((t1 - t0))"
    measure lists "$directory" "$bin/sctl"
    measure rest "$directory" "${prefix}hub" "${SECONDS_AT_REST:-60}"
    measure writes "$directory" "$root/Protos" 9
    lab_down
}

# load NODES APPS[,APPS...] REPLICAS
load() {
    local apps
    lab_up --nodes "$1" --containerd shared
    for apps in ${2//,/ }; do measure load "$directory" "${prefix}hub" "$bin/sctl" "$apps" "$3"; done
    lab_down
}

[ $# -gt 0 ] || set -- apps 3 30 100
for part in "$@"; do
    case $part in
        apps) apps ;;
        *:*:*) load ${part//:/ } ;;
        [0-9]*) size "$part" ;;
        *) fail "unknown part '$part'; see --help" ;;
    esac
done
