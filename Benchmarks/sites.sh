#!/usr/bin/env bash
# sites.sh [SITES]: deploys one project to SITES (12) sites of one node each, and then changes one line of it: first at one
# site, and then at all. It compares the elapsed times of those two commands, which include the build and the watches.
# For each deploy, it prints the total time, and each site's time and received bytes. The bytes include all headers and gossip.
#
# The image has busybox and 8 MB of random data in the layer that changes. All nodes run on this machine, with no added delay.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
count=${1:-12}
((count >= 1 && count <= 90)) || fail "give 1 to 90 sites"
command -v buildah > /dev/null || fail "buildah is not installed; run: scripts/build/packages.sh bench"
lab_setup $((count + 1))

mkdir -p "$work"/shop/{sites,app}
cd "$work/shop"
cp /bin/busybox .
head -c 8000000 /dev/urandom > app/data
printf 'FROM scratch\nCOPY busybox /\nCOPY app /app\n' > Dockerfile
cat > compose.yaml << 'END'
services:
  web:
    build: .
    command: [/busybox, httpd, -f, -h, /app]
    ports: ["8080:80"]
    stop_signal: KILL
END
printf '[storage]\ndriver = "vfs"\ngraphroot = "%s/graph"\nrunroot = "%s/run"\n' "$work" "$work" > "$work/storage.conf"
export STELLAR_BUILDER=buildah BUILDAH_ISOLATION=chroot CONTAINERS_STORAGE_CONF=$work/storage.conf
for number in $(seq "$count"); do
    touch "sites/s$number.env"
    quietly on 0 node label "node-$number" "site=s$number"
done

received() { for number in $(seq "$1"); do in_host "$number" awk '$1 == "eth0:" {print $2}' /proc/net/dev; done; }
# spread WHAT DIVISOR UNIT NUMBER...
spread() {
    printf '  %-18s median %7.2f %s   most %7.2f %s\n' "$1" "$(ratio "$(median "${@:4}")" "$2")" "$3" \
        "$(ratio "$(printf '%s\n' "${@:4}" | sort -n | tail -n 1)" "$2")" "$3"
}

# deploy WHAT SITES: deploys to the first SITES sites, checks that each serves the new page, and sets $elapsed.
# shellcheck disable=SC2046 # Each number is a word.
deploy() {
    local start line before
    echo "$1" > app/index.html
    before=$(received "$2")
    start=$(now_ms)
    on 0 deploy --site "$(seq -s , -f s%g "$2")" 2>&1 > /dev/null | while read -r line; do echo "$(now_ms) $line"; done > "$work/deploy.log" ||
        { cat "$work/deploy.log" >&2; fail "the deploy has failed"; }
    elapsed=$(($(now_ms) - start))
    printf '%s: %s s\n' "$1" "$(ratio "$elapsed" 1000)"
    spread 'time of a site' 1000 's ' $(awk '$3 == "updating" {began[$2] = $1} $3 ~ /^(succeeded|unchanged)$/ {print $1 - began[$2]}' "$work/deploy.log")
    spread 'bytes of a site' 1000000 MB $(paste <(received "$2") <(echo "$before") | awk '{print $1 - $2}')
    for number in $(seq "$2"); do quietly has "$1" in_host "$number" curl -sS --noproxy '*' -m 10 localhost:8080; done
}
deploy "first deploy at $count sites" "$count"
deploy 'one line at one site' 1
alone=$elapsed
deploy "one line at $count sites" "$count"
report "one line at $count sites, against one site" "$elapsed" "$alone"
