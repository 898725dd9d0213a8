#!/bin/sh
# Runs in the containers of compose.yaml. `inside`, `names` and `history` print one NAME=VALUE line for each fact.
# shellcheck disable=SC2046,SC2086 # Word splitting joins the lines of a value.

fact() {
    name=$1
    shift
    echo "$name=$*"
}

# Replies to each connection with the port number.
serve() {
    trap 'exit 0' TERM
    [ ! -w /tmp ] || echo $$ > /tmp/pid
    nc -ll -p "$1" -e echo "$1" &
    wait
}

process() {
    fact command $(tr '\0' , < $main/cmdline)
    fact directory $(readlink $main/cwd) $(stat -Lc '%a %u:%g' $main/cwd)
    fact exec $(id) "$PWD" "$HOME" $(umask)
    fact oom $(cat $main/oom_score_adj)
    for fd in 0 1 2; do fact stdio.$fd $(readlink $main/fd/$fd | tr -d 0-9); done
    tr '\0' '\n' < $main/environ | sed "s/^HOSTNAME=$(hostname)\$/HOSTNAME=the host name/; s/^/env./"
    sed -nE 's/^(Umask|Uid|Gid|Groups|NoNewPrivs|Seccomp):\s*/status.\1=/p' $main/status
    grep ^Cap $main/status | while read -r set bits; do
        fact "capabilities.${set%:}" $((0x$bits & ~0x2000))
        fact "net_raw.${set%:}" $((0x$bits >> 13 & 1))
    done
    sed -E '1d; s/^Max /ulimit./; s/  +/=/; s/ +/_/g' $main/limits
}

filesystems() {
    while read -r _ path type options _; do
        case $path in /sys/fs/cgroup/* | /dev/shm/*) continue ;; esac
        fact "mount.$path" $(echo "$options" | tr , '\n' | grep -Ex 'ro|rw|nosuid|nodev|noexec')
        fact "mode.$path" $(stat -c '%a %u:%g' "$path")
        [ "$type" != tmpfs ] || [ ! -d "$path" ] || fact "size.$path" $(stat -fc %b "$path")
    done < /proc/mounts
    for path in /inline /owned /mounted.env /run/secrets/token; do
        [ ! -e $path ] || fact mode.$path $(stat -c '%a %u:%g' $path)
        [ ! -e $path ] || fact content.$path $(cat $path)
    done
    for path in /etc/mtab /dev/* /dev/more-net/*; do
        # Other tests add loop devices to the host.
        case $path in /dev/loop*) ;; *) fact "file.$path" $(stat -c '%F %a %t:%T' "$path") ;; esac
    done
    fact dockerenv $([ -f /.dockerenv ] && echo exists)
}

inside() {
    main=/proc/1
    # With `pid: host`, process 1 is not the container's.
    if ! grep -q probe.sh /proc/1/cmdline; then
        until [ -s /tmp/pid ]; do sleep 0.1; done
        main=/proc/$(cat /tmp/pid)
        fact namespace.pid host
    fi
    process
    filesystems
    cd /sys/fs/cgroup || exit
    fact cgroup.memory $(cat memory.max memory/memory.limit_in_bytes)
    fact cgroup.swap $(cat memory.swap.max memory/memory.memsw.limit_in_bytes)
    fact cgroup.cpu $(cat cpu.max cpu/cpu.cfs_quota_us cpu/cpu.cfs_period_us)
    fact cgroup.pids $(cat pids.max pids/pids.max)
    fact namespace.ipc $([ "$(readlink /proc/self/ns/ipc)" = "$1" ] && echo host)
    fact hostname $(hostname)
    fact hostname-file $([ "$(cat /etc/hostname)" = "$(hostname)" ] && echo matches)
    fact localhost $(awk '$1 == "127.0.0.1" { print $2; exit }' /etc/hosts)
    fact extra-host $(grep extra /etc/hosts)
    for key in nameserver search options; do fact resolver.$key $(sed -n "s/^$key //p" /etc/resolv.conf | grep -vx '\.'); done
    [ $main = /proc/1 ] || return 0
    fact interfaces $(ls /sys/class/net)
    for key in core.somaxconn ipv4.ip_unprivileged_port_start ipv4.ping_group_range; do
        fact sysctl.$key $(sysctl -n net.$key)
    done
}

names() {
    for host in plain TUNED tuned-host tuned_name nickname linked hidden disabled isolated sidecar pair \
        tuned.parity_default nickname.parity_default tuned.parity_back parity-plain-1 parity-pair-2 parity-pair-3 \
        parity-pair-1.parity_default; do
        addresses=$(nslookup -type=a $host. 127.0.0.11 | sed -n 's/^Address: //p')
        fact addresses.$host $(echo $addresses | wc -w)
        fact reply.$host $(for address in $addresses; do nc $address 8000; done | uniq)
    done
    fact short-hostname $(nc "$(hostname -s)" 8000)
    fact published $(nc "$1" 8099)
}

case $1 in
    serve) if [ "${2:-}" = 8001 ]; then serve 8001; else serve 8000; fi ;;
    live)
        trap 'echo signal >> /events/log; exit 0' USR1
        trap 'echo crash >> /events/log; exit 1' USR2
        for path in /tmp /scratch /anonymous; do
            if [ -e $path/state ]; then echo kept; else echo new; fi > /dev/shm/state
            cp /dev/shm/state $path/state
        done
        echo "start-$REVISION" >> /events/log
        serve 8000
        ;;
    history)
        fact events $(cat /events/log)
        fact jobs $(cat /events/setup)
        fact root $(cat /tmp/state)
        fact tmpfs $(cat /scratch/state)
        fact anonymous $(cat /anonymous/state)
        ;;
    inside) inside "$2" 2> /dev/null ;;
    names) names "$2" < /dev/null 2> /dev/null ;;
esac
