# Source this after lab_setup. start_docker unpacks and starts the Docker of Debian testing, with a busybox image named `server`.
# shellcheck shell=bash disable=SC2154 # The script that sources this file sets the variables.

# Docker gets a network namespace of its own, because dockerd rewrites the firewall rules.
netns=${prefix}docker
programs=$work/newest/usr
docker=("$programs/bin/docker" --config "$work/docker/config" --host "unix://$work/docker.sock")
start_docker() {
    quietly "$root/scripts/test/newest-programs.sh" "$work/newest" || fail "cannot download Docker"
    mkdir "$work/docker"
    ip netns add "$netns"
    inside ip link set lo up
    start_containerd moby
    echo '{"insecure-registries": ["10.77.0.0/24"]}' > "$work/docker/daemon.json"
    background dockerd env PATH="$programs/sbin:$programs/libexec/docker:$PATH" dockerd --config-file "$work/docker/daemon.json" \
        --host "unix://$work/docker.sock" --containerd "$work/containerd.sock" --pidfile "$work/docker/pid" \
        --data-root "$work/docker/data" --exec-root "$work/docker/run"
    dockerd_pid=$pid
    wait_for 60 dockerd within 10 "${docker[@]}" info
    mkdir -p "$work/image"/{bin,tmp}
    cp /bin/busybox "$work/image/bin"
    for name in sh httpd; do ln -s busybox "$work/image/bin/$name"; done
    tar -C "$work/image" -c . | quietly within 60 "${docker[@]}" import - server
}
docker_pids() { echo "$dockerd_pid"; pgrep -P "$dockerd_pid" || true; }
stop_docker() {
    [ -n "${dockerd_pid-}" ] || return 0
    within 30 "${docker[@]}" swarm leave --force > /dev/null 2>&1
    kill "$dockerd_pid"
    within 30 tail --pid "$dockerd_pid" -f /dev/null || kill -KILL "$dockerd_pid"
    awk -v w="$work/docker/" 'index($2, w) == 1 {print $2}' /proc/mounts | sort -r | xargs -r umount -l
    ip netns delete "$netns"
}
trap 'set +e; stop_docker; lab_teardown' EXIT
