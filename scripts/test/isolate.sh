#!/bin/sh
# isolate.sh COMMAND...: runs a test suite in its own network, mount and PID namespaces, with an empty /run. Needs root.
#
# The suite cannot see the ports, mounts or processes of other suites, and the kernel removes its own when it exits.
set -eu
case ${1:--h} in
    -h | --help) exec sed -n '2,4s/^# \{0,1\}//p' "$0" ;;
    --inside) shift ;;
    # tini reaps orphans, such as containerd's shims.
    *) exec unshare --net --mount --pid --fork --kill-child --mount-proc tini -- "$0" --inside "$@" ;;
esac
ip link set lo up
resolver=$(readlink -m /etc/resolv.conf)
settings=$(cat "$resolver" 2> /dev/null || true)
mount -t tmpfs -o mode=755 tmpfs /run
# With systemd-resolved, /etc/resolv.conf is a link into /run.
case $resolver in /run/*) mkdir -p "${resolver%/*}" && echo "$settings" > "$resolver" ;; esac
# Tests that need root run only with this variable (Requirement.isolation).
export STELLAR_TEST_ISOLATED=1
exec "$@"
