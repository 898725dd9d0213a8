#!/usr/bin/env bash
# screenshot.sh [BINARIES]: regenerates Docs/dashboard.png with the binaries in BINARIES (.build/debug, from `make test`).
#
# It starts a lab of three hosts, deploys an app twice, and sends it requests for five minutes to fill the graphs. It needs root
# and the packages of `make test`. Install fonts-inter for the dashboard's preferred font.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/../.."
bin=$(realpath "${1:-.build/debug}")
work=$(mktemp -d)
lab() { STELLAR_PROGRAMS=$bin "$bin/stellar-lab" "$@" --directory "$work/lab" --prefix "shot$$"; }
inside=(nsenter "--net=/run/netns/shot$$n0")
sctl() { "$bin/sctl" --addr "unix://$work/lab/0/state/stellar.sock" "$@"; }
trap '{ kill -KILL $(jobs -p); wait; } 2> /dev/null || true; lab clean > /dev/null; rm -rf "$work"' EXIT

# deploy MEMORY
deploy() {
    quietly sctl deploy -f - << END
name: shop
services:
  - name: api
    image: busybox
    replicas: 2
    stop_grace_period: 1s
    resources: {memory: $1}
    process: {args: [httpd, -f, -p, "8080", -h, /etc]}
    endpoints: ["shop.test:8080/https"]
  - name: worker
    image: busybox
    process: {args: [sleep, 1d]}
  - name: cache
    image: redis:alpine
END
}

# traffic SECONDS
traffic() {
    for _ in $(seq "$1"); do
        "${inside[@]}" curl -sk --noproxy '*' --connect-to ::127.0.0.1 \
            "https://shop.test/hosts?[0-$((10 + SECONDS / 20 + (SECONDS / 15 * 7) % 5))]" > /dev/null || true
        sleep 1
    done
}

# driver PATH [JSON]: sends a WebDriver command.
driver() { "${inside[@]}" curl -fsS --noproxy '*' "http://127.0.0.1:9515/session$1" ${2:+-d "$2"}; }

lab up --nodes 3 > "$work/lab.log" 2>&1 || { cat "$work/lab.log" >&2; exit 1; }
"${inside[@]}" "$bin/sctl" --addr "unix://$work/lab/0/state/stellar.sock" dashboard --no-open > "$work/link" 2> /dev/null &
HOME=$work "${inside[@]}" unshare --pid --kill-child --mount-proc chromedriver --port=9515 > /dev/null 2>&1 &
deploy 64MB

flags='"--headless", "--no-sandbox", "--no-proxy-server", "--hide-scrollbars", "--user-data-dir='$work/browser'"'
session=/$(driver '' '{"capabilities": {"alwaysMatch": {"goog:chromeOptions": {"args": ['"$flags"']}}}}' |
    sed 's/.*"sessionId":"\([^"]*\)".*/\1/')
size='{"width": 1200, "height": 990, "deviceScaleFactor": 1.5, "mobile": false}'
driver "$session/goog/cdp/execute" '{"cmd": "Emulation.setDeviceMetricsOverride", "params": '"$size}" > /dev/null
driver "$session/url" '{"url": "'"$(cat "$work/link")"'"}' > /dev/null

traffic 150
deploy 128MB &
traffic 130
driver "$session/url" '{"url": "'"$(cut -d'#' -f1 "$work/link")"'#/apps/shop"}' > /dev/null
traffic 5
driver "$session/screenshot" | cut -d'"' -f4 | base64 -d > Docs/dashboard.png
echo "wrote Docs/dashboard.png"
