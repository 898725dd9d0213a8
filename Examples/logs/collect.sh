#!/bin/sh
# Runs rsyslog, and deletes its saved positions for logs that no longer exist. They would otherwise pile up, and could
# apply to a new log that reuses an inode.
forget_deleted_logs() {
    # Positions are named imfile-state:INODE[:HASH]. List the logs twice, because one listing can miss a file that moves.
    { ls /state; ls -i /logs/*/*/log*; ls -i /logs/*/*/log*; } 2> /dev/null | awk '
        /^imfile-state:/ { split($0, parts, ":"); inodes[$0] = parts[2]; next }
        { exists[$1] = 1 }
        END { for (name in inodes) if (!(inodes[name] in exists)) print "/state/" name }' | xargs rm -f
}

while sleep 10; do forget_deleted_logs; done &
# rsyslog keeps every log open.
# shellcheck disable=SC3045 # Both dash and BusyBox have these options.
ulimit -n "$(ulimit -Hn)"
trap 'kill $!; wait $!; exit 0' TERM

# rsyslog 8.2302 does not close the logs in a deleted directory. Restart it regularly to free their disk space.
while :; do
    forget_deleted_logs
    timeout 600 rsyslogd -n -i NONE &
    wait $! || [ $? = 124 ] || exit 1
done
