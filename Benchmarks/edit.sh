#!/usr/bin/env bash
# edit.sh [BUILDER [LINK...]]: measures the time from an edit to the live page, for a Python app with an image of over 700 MB.
#
# The baseline builds the image, pushes it to a registry beside the server, and runs `docker compose up --pull always` there.
# Each version is built beforehand, so both times include a build from the cache, and the app's startup.
#
#   BUILDER   docker (with the containerd image store; the default), docker-classic, podman or buildah
#   LINK      local; slow, a 20 Mbit/s uplink with a round trip of 50 ms; or far, 200 Mbit/s with the same round trip.
#             Give one or two (default: local slow). The first deploy uses the first.
#
# The first run downloads a Debian system and Python packages to .build/edit.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
builder=${1:-docker}
links=("${@:2}")
[ $# -gt 1 ] || links=(local slow)
[[ "$builder ${links[*]}" =~ ^(docker|docker-classic|podman|buildah)(\ local|\ slow|\ far){1,2}$ ]] || fail "unknown argument; see --help"
tool=${builder%-classic}
cache=$root/.build/edit
packages=(flask numpy pandas scipy)
additions=(pyyaml requests)
image=10.77.0.254:5000/site

download() {
    progress "downloading the app's packages"
    mkdir -p "$cache"
    quietly /usr/bin/python3 -m pip download --only-binary :all: --dest "$cache/wheels" "${packages[@]}" "${additions[@]}"
    quietly unshare --mount mmdebstrap --mode=root --variant=apt --dpkgopt=force-unsafe-io --include=g++,python3-dev,python3-pip \
        bookworm "$cache/partial.tar" "$(debian_mirror)"
    mv "$cache/partial.tar" "$cache/base.tar"
}

write_project() {
    mkdir "$work/site"
    cd "$work/site"
    cp -r "$cache/wheels" .
    printf '%s\n' "${packages[@]}" > requirements.txt
    cat > Dockerfile << 'END'
FROM localhost/base
COPY requirements.txt /app/
RUN --mount=type=bind,source=wheels,target=/wheels pip install --break-system-packages --no-index -f /wheels -r /app/requirements.txt
COPY app.py /app/
CMD ["python3", "/app/app.py"]
END
    local settings='ports: ["8081:8080"], stop_grace_period: 0s'
    echo "services: {web: {build: {context: ., network: host}, $settings}}" > compose.yaml
    echo "services: {web: {image: '$image', $settings}}" > registry.yaml
}

# The laptop reaches the lab's hub through the devices `local`, `slow` and `far`. The Docker server is on the hub's bridge.
connect() {
    local hub=${prefix}hub link number=0
    ip netns add "$laptop"
    ip -n "$laptop" link set lo up
    ip -n "$hub" link add server master bridge up type veth peer name eth0 netns "$netns"
    inside ip address add 10.77.0.200/24 dev eth0
    inside ip link set eth0 up
    ip -n "$hub" link add to-local type veth peer name local netns "$laptop"
    mkdir "$work"/{slow,far}
    echo 50 0 > "$work/slow/quality"
    echo 50 0 200 > "$work/far/quality"
    for link in slow far; do
        nsenter --net="/run/netns/$hub" /usr/bin/python3 "$root/scripts/lab/uplink.py" "$work/$link" "to-$link" "$link" > /dev/null 2>&1
        ip -n "$hub" link set dev "$link" netns "$laptop"
    done
    for link in local slow far; do
        number=$((number + 1))
        ip -n "$hub" address add "10.78.$number.1/24" dev "to-$link"
        ip -n "$hub" link set dev "to-$link" up
        ip -n "$laptop" address add "10.78.$number.2/24" dev "$link"
        ip -n "$laptop" link set dev "$link" up
        gateways[$link]=10.78.$number.1
    done
    "${on_laptop[@]}" tc qdisc add dev slow root tbf rate 20mbit burst 32kb latency 100ms
    nsenter --net="/run/netns/$hub" sysctl -qw net.ipv4.ip_forward=1
    in_host 0 ip route add 10.78.0.0/16 via 10.77.0.254
    ip -n "$laptop" route add default via "${gateways[local]}"
}

start_builder() {
    mkdir -p "$work/home/.docker"
    if [ "$tool" = docker ]; then
        ln -s "$programs/libexec/docker/cli-plugins" "$work/home/.docker"
        echo "{\"features\": {\"containerd-snapshotter\": $([ "$builder" = docker ] && echo true || echo false)}}" > "$work/laptop.json"
        # With its own /run and process namespace, Docker starts its own containerd and leaves nothing behind.
        "${on_laptop[@]}" unshare --pid --kill-child --mount-proc sh -c 'mount -t tmpfs tmpfs /run && exec tini -- "$@"' - \
            dockerd --config-file "$work/laptop.json" --host "unix://$work/laptop.sock" --data-root "$work/laptop" \
            --insecure-registry 10.77.0.0/24 > "$work/laptop.log" 2>&1 &
        laptop_pid=$!
        wait_for 60 laptop "${on_laptop[@]}" docker version
        quietly "${on_laptop[@]}" docker import "$cache/base.tar" localhost/base
        build="docker build" push="docker push"
    else
        printf '[storage]\ndriver = "overlay"\ngraphroot = "%s/graph"\nrunroot = "%s/run"\n' "$work/docker" "$work/docker" > "$work/storage.conf"
        quietly "${on_laptop[@]}" podman import "$cache/base.tar" localhost/base
        build="$tool build --layers --format=docker" push="$tool push --tls-verify=false"
    fi
    build+=" --platform=linux/$(dpkg --print-architecture) --network=host --tag=$image ."
}

sent() { "${on_laptop[@]}" awk -v device="$link:" '$1 == device {print $10}' /proc/net/dev; }

# deploy HOST COMMAND: prints the milliseconds until the new page answers, or without one until the command exits, and the MB sent.
deploy() {
    local before times
    sync
    before=$(sent)
    times=$(DEADLINE_SECONDS=600 $1 /usr/bin/python3 "$root/Benchmarks/deploy_bench.py" 8081 "$version" "${on_laptop[@]}" sh -ec "$2") || exit
    [ "$change" = nothing ] && times=${times#* } || times=${times% *}
    echo "$times $(ratio $(($(sent) - before)) 1000000)"
}

edit() {
    [ "$change" = nothing ] || version=$((version + 1))
    if [ "$change" = package ]; then
        echo "${additions[0]}" >> requirements.txt
        additions=("${additions[@]:1}")
    fi
    [ "$change" = nothing ] || cat > app.py << END
import flask
app = flask.Flask("site")
app.get("/")(lambda: "$version")
app.run("0.0.0.0", 8080)
END
}

# measure CHANGE ROUNDS
measure() {
    local change=$1 round start result ours=() theirs=() cached=() our_mb their_mb ratio
    for ((round = 0; round < $2; round++)); do
        edit
        [ "$change" = nothing ] || quietly "${on_laptop[@]}" sh -c "$build"
        sync
        start=$(now_ms)
        quietly "${on_laptop[@]}" sh -c "$build"
        cached+=($(($(now_ms) - start)))
        result=$(deploy "in_host 0" "sctl deploy")
        ours+=("${result% *}") our_mb=${result#* }
        result=$(deploy inside "$build; $push $image; DOCKER_HOST=unix://$work/docker.sock docker-compose -f registry.yaml up -d --pull always")
        theirs+=("${result% *}") their_mb=${result#* }
    done
    ratio=$(paired "${ours[*]}" "${theirs[*]}")
    printf '%-6s %-8s stellar %6s ms %7s MB   registry %6s ms %7s MB   ratio %s   (cached build: %s ms)\n' "$link" "$change" \
        "$(median "${ours[@]}")" "$our_mb" "$(median "${theirs[@]}")" "$their_mb" "$ratio" "$(median "${cached[@]}")"
    record "edit-$link-$change" "$ratio"
}

lab_setup 1
[ -f "$cache/base.tar" ] || download
source "$root/Benchmarks/docker.sh"
laptop=${prefix}laptop
on_laptop=(
    nsenter --net="/run/netns/$laptop" env -i HOME="$work/home" PATH="$bin:$programs/bin:$programs/sbin:$PATH" STELLAR_BUILDER="$tool"
    DOCKER_HOST="unix://$work/laptop.sock" BUILDX_NO_DEFAULT_ATTESTATIONS=1 CONTAINERS_STORAGE_CONF="$work/storage.conf" BUILDAH_ISOLATION=chroot
)
trap 'set +e; { kill -KILL "${laptop_pid-}"; wait "${laptop_pid-}"; } 2> /dev/null; ip netns delete "$laptop"; stop_docker; lab_teardown' EXIT
declare -A gateways
start_docker
connect
start_builder
write_project
on 0 access grant laptop --role deploy > "$work/login" 2> /dev/null
quietly "${on_laptop[@]}" sctl login "$work/login"

version=0
for link in "${links[@]}"; do
    ip -n "$laptop" route replace default via "${gateways[$link]}"
    [ $version != 0 ] || measure first 1
    measure nothing 3
    measure line 3
    measure package 1
done
