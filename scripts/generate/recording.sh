#!/usr/bin/env bash
# recording.sh [BINARIES]: regenerates Docs/recording.svg. On the servers of servers.sh, it moves the tutorial's app from Docker,
# deploys an edit, destroys the server and restores the site on another one. It fails if a command fails or a row is lost.
#
# BINARIES (default: bin) has release builds of stellar and sctl. The recording shows how long commands took, so use an idle
# machine. It needs root and micromamba. KEEP=1 leaves the machines running.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/../.."
source scripts/test/journey-lib.sh
use_lab recording "${1:-bin}"

location=s3:http://server3:9400/backups
site=https://guestbook.example.com
# Each line is [seconds since the previous line, terminal output].
events=$SERVERS_DIR/events
cast=$SERVERS_DIR/command.cast

# caption DELAY TEXT: adds text that is not a command's output.
caption() { printf '%b' "$2" | jq -Rsc "[$1, .]" >> "$events"; }
scene() { caption 0 "\e[H\e[2J\e[1;36m# $1\e[0m\r\n"; }
end_scene() { caption 4 '\r'; }

# record COMMAND [TEXT]: records a command on the laptop. It must succeed and print TEXT. Playback takes at most six seconds.
record() {
    local seconds
    caption 1 "\e[1;32m$\e[0;1m $1\e[0m\r\n"
    # The carriage returns mark the start and the end, because the recorder times only output.
    echo "printf '\r'; $1 && touch $work/succeeded; printf '\r'" > "$work/command"
    # The recorder stops at the end of its input, so it reads a pipe that stays open.
    TERM=xterm termtosvg record "$cast" --screen-geometry 120x28 0<> "$SERVERS_DIR/keyboard" \
        --command "$machines run env LANG=C.UTF-8 STORAGE_DRIVER=overlay ${credentials[*]} sh $work/command"
    rm "$work/succeeded"
    has "${2:-}" jq -j 'arrays[2]' "$cast"
    seconds=$(jq -s 'map(arrays[0]) | max // 0 | round' "$cast")
    jq -sc --argjson seconds "$seconds" '.[0] = [0] | range(1; length) as $i
        | [(.[$i][0] - .[$i - 1][0]) / ([1, $seconds / 6] | max), .[$i][2]]' "$cast" >> "$events"
    [[ $1 != sctl* ]] || caption 0 "\e[36m# That took $seconds s.\e[0m\r\n"
}

runs_the_app_on_docker() {
    push debian:12-slim postgres:17
    write_tutorial
    mv "$work"/{app.py,Dockerfile} .
    cat > compose.yaml << 'END'
services:
  web:
    build: .
    environment: {DATABASE_URL: "postgres://postgres:example@db/postgres"}
    depends_on: [db]
    ports: ["8000:8000"]
    x-ports: ["guestbook.example.com:8000/https"]
  db:
    image: postgres:17
    environment: {POSTGRES_PASSWORD: example}
    volumes: ["data:/var/lib/postgresql/data"]
volumes: {data: {}}
END
    cp -r . "$SERVERS_DIR/server1/root/srv/guestbook"
    install_docker 1
    on 1 'cd /srv/guestbook && docker build --tag guestbook-web . && docker compose up --detach'
    eventually laptop curl -fsS http://server1:8000
}

installs_stellar() {
    install_sctl buildah
    # A developer's machine has built the project before.
    laptop env STORAGE_DRIVER=overlay buildah build --layers .
    start_s3 3
    sctl cluster init root@server1
}

records_the_move() {
    scene '1. Move a running Compose project from Docker, with its PostgreSQL data.'
    record 'curl -d name=Ada http://server1:8000' 'Guests: Ada'
    record 'sctl deploy --from-docker root@server1 --yes'
    eventually laptop curl -fsS $site
    record "curl -d name=Grace $site" 'Guests: Ada, Grace'
    end_scene
}

records_a_deploy() {
    scene '2. Change a line and deploy it, without a registry.'
    record 'sed -i s/Guests:/Welcome,/ app.py'
    record 'sctl deploy'
    record "curl $site" 'Welcome, Ada, Grace'
    end_scene
}

records_the_restore() {
    with_credentials sctl backups setup $location
    sctl backups run
    "$machines" destroy 1
    "$machines" dns guestbook.example.com 2
    scene '3. After a backup, server1 is destroyed. DNS now points to server2, which has only Debian.'
    record "sctl cluster init root@server2 --restore $location --yes"
    eventually laptop curl -fsS $site
    record "curl $site" 'Welcome, Ada, Grace'
    end_scene
}

renders_the_recording() {
    { head -n 1 "$cast"; jq -nc 'foreach inputs as [$delay, $text] (0; . + $delay; [., "o", $text])' "$events"; } > "$work/all.cast"
    termtosvg render "$work/all.cast" "$checkout/Docs/recording.svg" --template window_frame --min-frame-duration 200
}

scripts/build/packages.sh recording
start_lab 3
mkfifo "$SERVERS_DIR/keyboard"
mkdir "$work/guestbook"
cd "$work/guestbook"
steps runs_the_app_on_docker installs_stellar records_the_move records_a_deploy records_the_restore renders_the_recording
