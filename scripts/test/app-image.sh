#!/usr/bin/env bash
# app-image.sh NAME: builds one of the images in Tests/Applications/images/images.json, and prints its location for skopeo.
# Images are cached in .build/apps until their definition changes.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/../.."
name=${1:?name an image}
setting() { jq -r --arg name "$name" ".[\$name] | $1" Tests/Applications/images/images.json; }
definition() { setting .; cat scripts/test/app-{image,packages}.sh $(project_files "Tests/Applications/images/$name" | sort); }
image=$PWD/.build/apps/$name-$(definition | sha256sum | cut -c1-12)
echo "dir:$image"
[ ! -d "$image" ] || exit 0

umask 022
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
root=$work/$name
scripts/test/app-packages.sh "$work" "$name" >&2
mkdir -p "$root"/{bin,etc,run,tmp,usr/bin} "$work/image"
chmod 1777 "$root/tmp"
cp /bin/busybox "$root/bin"
chroot "$root" /bin/busybox --install -s /bin
ln -sf /bin/busybox "$root/usr/bin/env"
setting '"root:x:0:0::/root:/bin/sh\n\(.user):x:\(.id):\(.id)::/:/bin/sh"' > "$root/etc/passwd"
setting '"root:x:0:\n\(.user):x:\(.id):"' > "$root/etc/group"
echo 'hosts: files dns' > "$root/etc/nsswitch.conf"
for directory in $(setting '.directories[]'); do install -d -o "$(setting .id)" -g "$(setting .id)" "$root/$directory"; done

# add_blob FILE TYPE: moves a file into the image, and prints its descriptor.
add_blob() {
    local digest
    digest=$(sha256sum < "$1" | cut -c1-64)
    printf '{"mediaType": "application/vnd.oci.image.%s", "digest": "sha256:%s", "size": %s}' "$2" "$digest" "$(stat -c %s "$1")"
    mv "$1" "$work/image/$digest"
}
tar -C "$root" --numeric-owner -cf "$work/layer" .
layer=$(add_blob "$work/layer" layer.v1.tar)
setting .config | jq --argjson layer "$layer" --arg architecture "$(dpkg --print-architecture)" '{
    os: "linux", $architecture, rootfs: {type: "layers", diff_ids: [$layer.digest]}, history: [{created: "1970-01-01T00:00:00Z"}],
    config: ({Env: ["PATH=/usr/local/bin:/usr/sbin:/usr/bin:/bin"]} + .)}' > "$work/config"
printf '{"schemaVersion": 2, "mediaType": "application/vnd.oci.image.manifest.v1+json", "config": %s, "layers": [%s]}' \
    "$(add_blob "$work/config" config.v1+json)" "$layer" > "$work/image/manifest.json"
mv "$work/image" "$image"
