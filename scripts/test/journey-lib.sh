# Functions shared by the tests that use servers from a laptop. Source this file in the root of the repository.
# For the machines of servers.sh, then call `use_lab`. For other machines, set:
#   machines   the script that runs the machines
#   host       the servers' host name, without its number
#   work       a directory that the laptop can read
# shellcheck shell=bash

# use_lab NAME BINARIES: sets the variables for a lab of servers.sh.
use_lab() {
    export SERVERS_DIR=${SERVERS_DIR:-/var/tmp/stellar-$1-$$}
    bin=$(realpath "$2")
    checkout=$PWD
    machines=$checkout/scripts/lab/servers.sh
    host=server
    work=$SERVERS_DIR/work
    # `steps` hides the output of a step that passes, so measurements go to this descriptor.
    exec 3>&1
}

# start_lab COUNT|PLACE...: starts the machines, and removes them at exit unless KEEP is set. STEPS can reuse a lab that was kept.
start_lab() {
    if [ ! -e "$SERVERS_DIR" ]; then
        trap 'if [ -z "${KEEP:-}" ]; then "$machines" down; else echo "kept: SERVERS_DIR=$SERVERS_DIR"; fi' EXIT
        "$machines" up "$@" 3>&-
    elif [ -z "${STEPS:-}" ]; then
        echo "${0##*/}: $SERVERS_DIR already exists; unset SERVERS_DIR, or name the STEPS to run there" >&2
        exit 2
    fi
}

# run_journey FUNCTION: runs the function, or only the steps in STEPS if that is set.
run_journey() {
    # shellcheck disable=SC2086 # Each step is a word.
    if [ -n "${STEPS:-}" ]; then steps $STEPS; else "$1"; fi
}

laptop() { "$machines" run "$@" < /dev/null; }
sctl() { laptop sctl "$@"; }
on() { laptop ssh -o ConnectTimeout=10 -o ServerAliveInterval=5 "root@$host$1" "${@:2}"; }

# install_sctl [PACKAGE...]: installs the binaries in $bin on the laptop of servers.sh.
install_sctl() {
    cp "$bin"/{stellar,sctl} "$SERVERS_DIR/laptop/root/usr/bin"
    install -D -t "$SERVERS_DIR/laptop/root/usr/share/stellar" "$checkout/Packaging/node.sh"
    quietly laptop apt-get install -y --no-install-recommends libsqlite3-0 rsync zstd "$@"
}

# write_other_binary: writes $work/other, which is the daemon in $bin with a different checksum.
write_other_binary() {
    cp "$bin/stellar" "$work/other"
    # Change a padding byte in the ELF header.
    printf '\1' | dd of="$work/other" bs=1 seek=15 conv=notrunc status=none
}

# push NAME[:TAG]...: builds images with app-image.sh, and pushes them to the registry of servers.sh.
push() {
    local name
    for name in "$@"; do push_as "${name%:*}" "$name"; done
}
push_as() {
    local image
    image=$("$checkout/scripts/test/app-image.sh" "$1")
    quietly "$machines" router skopeo copy --preserve-digests --dest-tls-verify=false "$image" "docker://127.0.0.1:5000/library/$2"
}

# start_s3 N: serves the bucket http://serverN:9400/backups. Commands that name it need `with_credentials`.
start_s3() {
    "$checkout/scripts/test/fetch-s3.sh"
    install "$checkout/.build/s3/bin/rclone" "$SERVERS_DIR/server$1/root/usr/local/bin"
    on "$1" 'mkdir -p /srv/s3/backups && systemd-run rclone serve s3 --addr :9400 --auth-key ada,storage-secret /srv/s3'
    eventually laptop curl -sS "http://server$1:9400"
}
credentials=(AWS_ACCESS_KEY_ID=ada AWS_SECRET_ACCESS_KEY=storage-secret STELLAR_BACKUP_PASSWORD=correct-horse-battery-staple)
with_credentials() { laptop env "${credentials[@]}" "$@"; }

# install_docker N: installs Docker and its Compose plugin on server N.
install_docker() {
    local newest=${STELLAR_NEWEST:-$checkout/.build/apps/newest}
    [ -x "$newest/usr/bin/docker-compose" ] || "$checkout/scripts/test/newest-programs.sh" "$newest"
    quietly on "$1" 'apt-get update && apt-get install -y --no-install-recommends ca-certificates docker.io'
    install -D -t "$SERVERS_DIR/server$1/root/usr/libexec/docker/cli-plugins" "$newest/usr/bin/docker-compose"
}

# post N TEXT: sends TEXT through the proxy of server N. The app appends it to a list in Redis, and returns the list.
post() {
    laptop curl -fsSk --noproxy '*' -m 30 --connect-to "::$(address "$1"):" -d "$2" https://shop.test/cgi-bin/add
}
serves() { for number in 1 2; do eventually has first post $number check; done; }

# The image has this machine's Redis and busybox. Redis saves its data only when it is stopped cleanly.
write_project() {
    local file
    mkdir -p "$work"/shop/root/{bin,srv/cgi-bin}
    cd "$work/shop" || return
    cp /bin/busybox /usr/bin/redis-server /usr/bin/redis-cli root/bin
    for file in $(ldd root/bin/redis-* | grep -oE ' /[^ ]+|/lib64/[^ ]+' | sort -u); do install -D "$file" "root$file"; done
    cat > root/srv/cgi-bin/add << 'END'
#!/bin/sh
redis-cli -e -h db rpush list "$(head -c "$CONTENT_LENGTH")" > /dev/null || exec printf 'Status: 500\n\n'
echo
redis-cli -h db lrange list 0 -1
END
    chmod +x root/srv/cgi-bin/add
    printf 'FROM scratch\nCOPY root /\nRUN ["/bin/busybox", "--install", "-s", "/bin"]\n' > Dockerfile
    cat > compose.yaml << END
services:
  web:
    build: .
    command: [httpd, -f, -h, /srv]
    depends_on: [db]
    stop_grace_period: 1s
    deploy: {replicas: 2}
    x-ports: [{service: http, host: shop.test, port: 80, config: {tls: true, allow: [0.0.0.0/0]}}]
  db:
    build: .
    command:
      - sh
      - -c
      - trap 'sleep 12; redis-cli shutdown save; exit' USR2; redis-server --dir /data --save '' --protected-mode no & wait
    stop_signal: SIGUSR2
    stop_grace_period: 60s
    volumes: ["data:/data"]
    x-stellar: {node: ${host}1}
volumes: {data: {}}
END
}

# write_tutorial: writes the tutorial's project to $work. It needs `push debian:12-slim postgres:17`.
write_tutorial() {
    local file
    for file in app.py Dockerfile compose.yaml; do
        awk -v title="title=\"$file\"" 'inside && /^```/ {exit} inside; $2 == title {inside = 1}' \
            "$checkout/Docs/GettingStarted.md" > "$work/$file"
    done
    # The laptop has no internet access, so the base image already has the packages.
    sed -i "/^RUN apt-get /d" "$work/Dockerfile"
}

# guestbook N OPTION...: requests the tutorial's site from server N, and verifies its certificate.
guestbook() { laptop curl -fsS -m 30 --connect-to "::server$1:" https://guestbook.example.com "${@:2}"; }
sign() { guestbook "$1" -d "name=$2" > /dev/null && echo "$2" >> "$SERVERS_DIR/acknowledged"; }
has_every_guest() { guestbook "$1" | sed 's/^Guests: //; s/, /\n/g' | sort | diff <(sort "$SERVERS_DIR/acknowledged") -; }

enable_ufw() { quietly on "$1" 'apt-get update && apt-get install -y --no-install-recommends ufw && ufw allow 22 && ufw --force enable'; }

deploys_behind_ufw() {
    has 'Status: active' on 2 'ufw status'
    sctl deploy
    has first post 1 first
    serves
}

# web_replicas N: lists the replicas of shop.web on server N, and fails if there are none.
web_replicas() { on "$1" 'ctr tasks list -q | grep web'; }

# runs BINARY N...: checks the executable of each server's running daemon.
runs() {
    local number
    for number in "${@:2}"; do has "$(sha256sum < "$1")" on "$number" 'sha256sum < /proc/$(systemctl show -P MainPID stellar)/exe'; done
}

never_crashed() {
    local number
    for number in ${logged_servers:-1 2}; do on "$number" '! journalctl --unit stellar | grep -A 20 -F -e "*** Signal" -e "thread priority"'; done
}

# steps FUNCTION...: runs each function as a test. They build on each other, so the first failure ends the script.
steps() {
    local step start number
    for step in "$@"; do
        start=$SECONDS
        # Run the step in the background, because `set -e` has no effect inside a condition.
        $step > "$work/output" 2>&1 &
        if ! wait $!; then
            echo "FAIL  ${step//_/ }"
            cat "$work/output"
            for number in ${logged_servers:-1 2}; do on $number 'journalctl --unit stellar --lines 40 --no-pager' || true; done
            exit 1
        fi
        echo "ok    ${step//_/ } ($((SECONDS - start)) s)"
    done
}
