#!/usr/bin/env bash
# images.sh [NODES [DEPLOYS]]: measures how images are pushed, shared and cleaned up.
#
# 1. A push of a 200 MB image of which 1 MB changed, against `skopeo copy` of the whole image to an empty registry.
# 2. A deploy of a new 100 MB image to NODES nodes (10) from a registry with a 100 Mbit/s link, against a `ctr images pull`
#    on each node at the same time.
# 3. The size of a node's images during DEPLOYS deploys (300) of different images.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
nodes=${1:-10}
deploys=${2:-300}
lab_setup "$nodes"
registry=10.77.0.254:5000
# buildah derives an image name from a layout's path, which must be lower case. Use relative paths to ensure that.
cd "$work"

in_hub() { nsenter --net="/run/netns/${prefix}hub" -- "$@"; }
# sent HOST DEVICE: the bytes that an interface has sent. HOST is a command such as in_hub.
sent() { $1 awk -v device="$2:" '$1 == device {print $10}' /proc/net/dev; }
buildah() { command buildah --root "$work/buildah" --runroot "$work/buildah-run" --storage-driver vfs "$@"; }

# image LAYOUT BASE MEGABYTES: writes an OCI layout with the layers of BASE and one more layer of random bytes.
image() {
    local container
    container=$(buildah from --quiet "$2")
    head -c "$(($3 * 1000000))" /dev/urandom > "$work/data"
    buildah copy --quiet "$container" "$work/data" "/$RANDOM" > /dev/null
    buildah copy --quiet "$container" /bin/busybox /busybox > /dev/null
    rm -rf "${work:?}/$1"
    buildah commit --quiet --rm --disable-compression=false "$container" "oci:$1" > /dev/null
}

# deploy IMAGE REPLICAS
deploy() {
    cat > "$work/app.yaml" << END
name: bench
services:
  - {name: main, image: "$1", replicas: $2, stop_grace_period: 0s, update: {min_healthy_time: 0s},
     process: {args: [/busybox, sleep, "100000"]}}
END
    quietly on 0 apps create -f "$work/app.yaml"
}

image base scratch 198
quietly on 0 images push "$work/base" --name large:0
ours=() theirs=()
for round in 1 2 3 4 5; do
    # Add only a 1 MB layer. The base image already contains busybox.
    container=$(buildah from --quiet "oci:base")
    head -c 1000000 /dev/urandom > "$work/data"
    buildah copy --quiet "$container" "$work/data" /changed > /dev/null
    buildah commit --quiet --rm --disable-compression=false "$container" "oci:changed$round" > /dev/null
    sync
    t0=$(now_ms); summary=$(on 0 images push --progress none "$work/changed$round" --name "large:$round"); t1=$(now_ms)
    # With a new cache and repository, skopeo cannot reuse the layers of an earlier round.
    rm -rf "$work/lab/registry/storage/docker/registry/v2/blobs"
    quietly in_hub unshare --mount sh -c 'mount -t tmpfs none /var/lib/containers && exec "$@"' - \
        skopeo copy --dest-tls-verify=false "oci:changed$round" "docker://$registry/large$round"
    t2=$(now_ms)
    ours+=($((t1 - t0))) theirs+=($((t2 - t1)))
    rm -rf "$work/changed$round"
done
echo "push of 1 MB in 200 MB: ${summary##*(}" | tr -d ')'
echo "  sctl $(median "${ours[@]}") ms, skopeo $(median "${theirs[@]}") ms: ratio $(paired "${ours[*]}" "${theirs[*]}")"

for name in ours theirs; do
    image layout scratch 98
    quietly in_hub skopeo copy --dest-tls-verify=false "oci:layout" "docker://$registry/$name"
done
in_hub tc qdisc add dev bridge root tbf rate 100mbit burst 256kb latency 100ms
before=$(sent in_hub bridge)
t0=$(now_ms); deploy "$registry/ours" "$nodes"; t1=$(now_ms)
bytes=$(($(sent in_hub bridge) - before))
pulls=()
for ((node = 0; node < nodes; node++)); do
    in_host $node ctr -a "$work/lab/$node/containerd/containerd.sock" images pull --plain-http "$registry/theirs:latest" > /dev/null &
    pulls+=($!)
done
for pull in "${pulls[@]}"; do wait "$pull"; done
t2=$(now_ms)
echo "100 MB to $nodes nodes: the registry sent $(ratio "$bytes" "$(du -sb "$work/layout" | cut -f1)") times the image"
echo "  sctl $((t1 - t0)) ms, separate pulls $((t2 - t1)) ms: ratio $(ratio $((t1 - t0)) $((t2 - t1)))"

quietly on 0 rm bench
for ((number = 1; number <= deploys; number++)); do
    image layout scratch 1
    quietly on 0 images push "$work/layout" --name "small:$number"
    deploy "small:$number" 1
    [ $((number % (deploys / 6))) != 0 ] ||
        echo "after $number deploys: $(du -sm "$work/lab/0/containerd/root" | cut -f1) MB on the node that receives the pushes"
done
