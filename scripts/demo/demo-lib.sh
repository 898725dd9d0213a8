# Variables and functions shared by demo.sh and demo-clean.sh. Source this file instead of running it.
#
# The demo keeps all its files in two directories:
#   /var/lib/stellar-demo   containerd, daemon and registry data, logs, PIDs, and the host's original settings
#   /run/stellar-demo       sockets and network namespaces
#
# test-demo.sh sets two variables. STELLAR_DEMO_NAME replaces `stellar-demo` in these paths and in containerd.
# STELLAR_DEMO_BIN is a directory with prebuilt binaries.
# shellcheck shell=bash disable=SC2034 # The scripts that source this file use its variables.

namespace=${STELLAR_DEMO_NAME:-stellar-demo}
prebuilt=${STELLAR_DEMO_BIN:-}
if [ -z "$prebuilt" ] && [ -x /usr/bin/stellar ] && [ -x /usr/bin/sctl ]; then prebuilt=/usr/bin; fi
bin=${prebuilt:-.build/debug}
demo=/var/lib/$namespace
run=/run/$namespace
bridge=stellar0
node=127.0.0.1
api=$node:9000
system_socket=/run/containerd/containerd.sock
demo_socket=$run/containerd/containerd.sock

fail() { echo "demo: $*" >&2; exit 1; }

step() { printf '\n== %s\n' "$*"; }

# remember NAME VALUE / recall NAME: saves and reads an original host setting, so that demo-clean can restore it.
remember() { [ -e "$demo/host/$1" ] || printf '%s\n' "$2" > "$demo/host/$1"; }
recall() { cat "$demo/host/$1" 2> /dev/null; }

# start_time PID: prints the process's start time, or nothing for a zombie. PIDs are reused, for example after a reboot, so
# it takes both the PID and the start time to identify a process.
start_time() { sed 's/.*) //' "/proc/$1/stat" 2> /dev/null | awk '$1 != "Z" {print $20}'; }

# running NAME: prints the PID of the process that `launch` started, or fails if it has exited.
running() {
    local id start
    read -r id start 2> /dev/null < "$demo/pids/$1" || return 1
    [ -n "$start" ] || return 1
    # The daemon re-executes itself at startup, and briefly looks like a zombie, so check twice.
    [ "$(start_time "$id")" = "$start" ] || { sleep 0.2; [ "$(start_time "$id")" = "$start" ]; } || return 1
    echo "$id"
}

# Only one demo or demo-clean may run at a time, or they would stop each other's daemon. demo-clean removes the lock file.
lock_file=$run.lock
lock() {
    exec 8> "$lock_file"
    flock -n 8 || fail "another make demo or make demo-clean is running; wait for it to finish"
}

# launch NAME COMMAND...: runs the command in the background, with its output in log/NAME. Ctrl-C does not stop it.
launch() {
    local name=$1 id
    shift
    setsid "$@" > "$demo/log/$name" 2>&1 < /dev/null 8>&- &
    id=$!
    echo "$id $(start_time "$id")" > "$demo/pids/$name"
}

# stop NAME: sends SIGTERM, and then SIGKILL if the process is still running after ten seconds.
stop() {
    local id
    if id=$(running "$1"); then
        kill "$id" 2> /dev/null || true
        for _ in $(seq 100); do
            running "$1" > /dev/null || break
            sleep 0.1
        done
        if running "$1" > /dev/null; then kill -KILL "$id" 2> /dev/null || true; fi
    fi
    rm -f "$demo/pids/$1"
}

# await NAME COMMAND...: waits for the process that `launch` started as NAME, by retrying the command until it succeeds.
# The timeout is a full minute, to allow for a busy machine.
await() {
    local name=$1 deadline=$((SECONDS + 60))
    shift
    while [ $SECONDS -lt $deadline ]; do
        if "$@" > /dev/null 2>&1; then return 0; fi
        running "$name" > /dev/null || fail_with_log "$name" "$name ended"
        sleep 0.2
    done
    fail_with_log "$name" "$name did not start within a minute"
}

fail_with_log() { # fail_with_log NAME MESSAGE
    tail -n 10 "$demo/log/$1" >&2
    fail "$2; its last lines are above, all of them in $demo/log/$1"
}

containerd_answers() { ctr --address "$1" --connect-timeout 2s version > /dev/null 2>&1; }
registry_answers() { curl --silent --fail --max-time 2 --output /dev/null "http://127.0.0.1:$1/v2/"; }
port_taken() { ss -Hltn "sport = :$1" 2> /dev/null | grep -q .; }
