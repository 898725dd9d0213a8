#!/usr/bin/env bash
# pictures.sh [BINARIES]: regenerates Docs/recording.svg and Docs/dashboard.png. On the servers of servers.sh, it runs the API,
# the worker and the database of Examples/shop. It deploys an edit and a broken one, destroys the servers, and restores the site
# on another. It fails if a command ends differently, or if an order is lost.
#
# BINARIES (default: bin) has release builds of stellar and sctl. The recording shows how long commands took, so use an idle
# machine. It needs root and micromamba. KEEP=1 leaves the machines running, and STEPS then repeats single steps.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/../.."
source scripts/test/journey-lib.sh
use_lab pictures "${1:-bin}"

location=s3:http://server4:9400/backups
orders=https://shop.example.com/api/orders
# Each line is [seconds since the previous line, terminal output].
events=$SERVERS_DIR/events
cast=$SERVERS_DIR/command.cast

# caption DELAY TEXT: adds text that is not a command's output.
caption() { printf '%b' "$2" | jq -Rsc "[$1, .]" >> "$events"; }
scene() { caption 0 "\e[H\e[2J\e[36m# $1\e[0m\r\n"; }
end_scene() { caption 5 '\r'; }

# record COMMAND [TEXT [STATUS]]: records a command on the laptop. It must print TEXT, and exit with STATUS (0). Playback takes at
# most six seconds. The installer's warnings about the lab's kernel, clock and packages are left out.
record() {
    local seconds
    caption 1 "\r\n\e[32m$ $1\e[0m\r\n"
    # The carriage returns mark the start and the end, because the recorder times only output.
    echo "printf '\r'; $1; echo \$? > $work/status; printf '\r'" > "$work/command"
    # The recorder stops at the end of its input, so it reads a pipe that stays open.
    TERM=xterm termtosvg record "$cast" --screen-geometry 124x28 0<> "$SERVERS_DIR/keyboard" \
        --command "$machines run env LANG=C.UTF-8 PAGER=cat BUILDKIT_PROGRESS=quiet ${credentials[*]} sh $work/command"
    has "${2:-}" jq -j 'arrays[2]' "$cast"
    [ "$(< "$work/status")" = "${3:-0}" ]
    seconds=$(jq -s 'map(arrays[0]) | max // 0 | round' "$cast")
    jq -sc --argjson seconds "$seconds" '.[0] = [0] | range(1; length) as $i
        | [(.[$i][0] - .[$i - 1][0]) / ([1, $seconds / 6] | max), (.[$i][2] | gsub("(Warning|  To fix it): [^\\n]*\\n"; ""))]' "$cast" >> "$events"
    [[ $1 != sctl* ]] || caption 0 "\e[36m# That took $seconds s.\e[0m\r\n"
}

commit() { git add --all && git -c user.name="$1" -c user.email=team@example.com commit --quiet --message "$2"; }

# The laptop gets the newest Docker, whose image store lets sctl read only the layers that have changed.
installs_the_tools() {
    local newest=$checkout/.build/apps/newest
    [ -x "$newest/usr/sbin/dockerd" ] || "$checkout/scripts/test/newest-programs.sh" "$newest"
    install_sctl iptables runc
    cp /usr/bin/git "$SERVERS_DIR/laptop/root/usr/bin"
    cp -a "$newest" "$SERVERS_DIR/laptop/root/opt"
    laptop sh -ec 'ln -s /opt/newest/usr/bin/docker /usr/local/bin; mkdir ~/.docker; ln -s /opt/newest/usr/libexec/docker/cli-plugins ~/.docker
        systemd-run -E PATH=/opt/newest/usr/sbin:/opt/newest/usr/bin:/opt/newest/usr/libexec/docker:/usr/sbin:/usr/bin \
            /opt/newest/usr/sbin/dockerd --feature containerd-snapshotter'
    eventually laptop docker info
    push debian:12-slim postgres:17
    start_s3 4
    sctl cluster init root@server1
    sctl node add root@server2
    with_credentials sctl backups setup $location
}

deploys_the_shop() {
    cp -r "$checkout"/Examples/shop/app/. .
    # The laptop has no internet access, so the base image already has the packages.
    sed -i '/apt/d' Dockerfile
    echo 'app.add_url_rule("/", "home", lambda: "Shop")' >> api.py
    cat > compose.yaml << 'END'
x-app: &app
  build: .
  environment: {DATABASE_URL: "postgres://postgres:secret://db_password@db/postgres"}
  depends_on: {db: {condition: service_healthy}}
services:
  web:
    <<: *app
    deploy: {replicas: 2}
    pre_start: [{command: [python3, migrate.py]}]
    x-ports: ["shop.example.com:8080/https"]
    x-stellar: {health_check: {port: 8080, path: /healthz}}
  worker:
    <<: *app
    command: python3 worker.py
  db:
    image: postgres:17
    environment: {POSTGRES_PASSWORD: "secret://db_password"}
    volumes: ["data:/var/lib/postgresql/data"]
    healthcheck: {test: pg_isready -h 127.0.0.1 -U postgres, interval: 2s}
volumes: {data: {}}
secrets: {db_password: {x-generate: true}}
END
    printf '%s\n' .git compose.yaml > .dockerignore
    git init --quiet
    commit Ada 'Take orders'
    sctl deploy --yes
    eventually laptop curl -fsS $orders
    laptop curl -fsS -d item=teapot $orders
}

# traffic SECONDS: every request must succeed.
traffic() {
    laptop bash -ec "while ((SECONDS < $1)); do curl -fsS --fail-early '$orders?[0-'\$((8 + RANDOM % 5))] > /dev/null; sleep 1; done"
}

records_a_deploy() {
    traffic 120
    scene 'Change a line, and deploy it. There is no registry, and no downtime.'
    sed -i 's/id, item, status FROM/item, status FROM/' api.py
    commit Grace 'Hide the order numbers'
    record "curl $orders" '[{"id":1,'
    record 'git log -1 --format=%s' Hide
    traffic 25 &
    record 'sctl deploy'
    record "curl $orders" '[{"item":"teapot"'
    wait $!
    end_scene
}

# driver PATH [JSON]: sends a WebDriver command.
driver() { laptop curl -fsS "http://127.0.0.1:9515/session$1" ${2:+-d "$2"}; }

takes_the_screenshot() {
    local session link flags='"--headless", "--no-sandbox", "--no-proxy-server", "--hide-scrollbars"'
    local size='{"width": 1200, "height": 895, "deviceScaleFactor": 1.5, "mobile": false}'
    laptop timeout 200 sctl dashboard --no-open > "$work/link" &
    HOME=$SERVERS_DIR nsenter "--net=/run/netns/${SERVERS_DIR##*/}-laptop" \
        timeout 200 unshare --pid --kill-child --mount-proc chromedriver --port=9515 &
    traffic 120
    link=$(< "$work/link")
    session=/$(driver '' '{"capabilities": {"alwaysMatch": {"goog:chromeOptions": {"args": ['"$flags"']}}}}' | jq -r .value.sessionId)
    driver "$session/goog/cdp/execute" '{"cmd": "Emulation.setDeviceMetricsOverride", "params": '"$size}"
    driver "$session/url" '{"url": "'"$link"'"}'
    traffic 5
    driver "$session/screenshot" | jq -r .value | base64 -d > "$SERVERS_DIR/overview.png"
    driver "$session/url" '{"url": "'"${link%#*}"'#/apps/shop"}'
    traffic 5
    driver "$session/screenshot" | jq -r .value | base64 -d > "$checkout/Docs/dashboard.png"
    laptop curl -fsS -X DELETE "http://127.0.0.1:9515/session$session"
    laptop curl -fsS http://127.0.0.1:9515/shutdown
}

records_a_failed_deploy() {
    scene 'The next version cannot start. The old one keeps serving.'
    printf '%s\n' 'import os, sys' 'payment_key = os.environ.get("PAYMENT_KEY") or sys.exit("PAYMENT_KEY is not set")' >> api.py
    commit Ada 'Take payments'
    traffic 15 &
    record 'sctl deploy' 'rolled back' 9
    record "curl -d item=kettle $orders" kettle
    wait $!
    end_scene
}

records_the_restore() {
    sctl backups run
    "$machines" destroy 1
    "$machines" destroy 2
    "$machines" dns shop.example.com 3
    scene 'After a backup, both servers are lost. DNS now points to a bare Debian server.'
    record "sctl cluster init root@server3 --restore $location --yes"
    eventually laptop curl -fsS $orders
    record "curl $orders" kettle
    has teapot laptop curl -fsS $orders
    end_scene
}

renders_the_recording() {
    { head -n 1 "$cast"; jq -nc 'foreach inputs as [$delay, $text] (0; . + $delay; [., "o", $text])' "$events"; } > "$work/all.cast"
    termtosvg render "$work/all.cast" "$checkout/Docs/recording.svg" --template window_frame --min-frame-duration 200
}

journey() {
    steps installs_the_tools deploys_the_shop records_a_deploy takes_the_screenshot records_a_failed_deploy records_the_restore \
        renders_the_recording
}

scripts/build/packages.sh pictures
start_lab 4
[ -e "$SERVERS_DIR/keyboard" ] || mkfifo "$SERVERS_DIR/keyboard"
mkdir -p "$work/shop"
cd "$work/shop"
run_journey journey
