#!/usr/bin/env bash
# test-apps.sh [BINARIES [APP...]]: runs the Compose projects in Tests/Applications on three servers of servers.sh, and checks
# their data, also after an update. BINARIES (default: bin) has release builds of stellar and sctl. By default, all apps run:
#
#   etcd, rabbitmq, mongo   clusters of three members; MongoDB's image needs micromamba
#   redis                   a failover with Sentinel
#   patroni                 Examples/patroni: loses the leader's server under writes, and restores a backup; needs micromamba
#   prometheus              with node-exporter on every server
#   wordpress               moves Examples/wordpress from Docker, once on the server and once over SSH
#   media                   services that share a host directory
#
# --list prints the names of the apps.
# KEEP=1 leaves the machines running. To run other apps on them, set SERVERS_DIR as printed.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/../.."
all='etcd rabbitmq mongo redis patroni prometheus wordpress media'
if [ "${1:-}" = --list ]; then exec echo "$all"; fi
apps=${*:2}
for app in $apps; do [[ " $all " == *" $app "* ]] || { echo "test-apps: unknown app '$app'; choose from: $all" >&2; exit 2; }; done
source scripts/test/journey-lib.sh
use_lab apps "${1:-bin}"

http() { laptop curl -sS --fail-with-body -m 120 "$@"; }
inside() { sctl exec "$app.$1" -- "${@:2}"; }

# deploy REVISION [OPTION...]: a new revision replaces the containers.
deploy() {
    echo "REVISION=$1" > .env
    sctl deploy --allow privileges,public-database "${@:2}"
}

runs_on_every_server() { for number in 1 2 3; do has "$app." on $number 'ctr tasks list -q'; done; }

sets_up_three_servers() {
    install_sctl
    sctl cluster init root@server1
    for number in 2 3; do sctl node add root@server$number; done
}

# etcd

etcd_has() { for number in 1 2 3; do eventually has "$2" inside etcd$number etcdctl get "$1"; done; }

etcd_replicates_a_key() {
    deploy 1
    runs_on_every_server
    eventually inside etcd1 etcdctl put first teapot
    etcd_has first teapot
}

etcd_keeps_its_keys_in_an_update() {
    deploy 2
    eventually inside etcd3 etcdctl put second kettle
    etcd_has first teapot
    etcd_has second kettle
}

test_etcd() {
    push etcd
    steps etcd_replicates_a_key etcd_keeps_its_keys_in_an_update
}

# RabbitMQ

# rabbit N PATH OPTION...: calls the management API of member N.
rabbit() { http -u ada:secret -H content-type:application/json "http://server$1:1567$1/api/$2" "${@:3}"; }
rabbits_are_clustered() { rabbit 1 nodes | jq -e 'map(select(.running)) | length == 3'; }
rabbit_has_message() {
    eventually has teapot rabbit "$1" queues/%2F/orders/get -d '{"count": 1, "ackmode": "ack_requeue_true", "encoding": "auto"}'
}

rabbitmq_replicates_a_queue() {
    deploy 1
    runs_on_every_server
    eventually rabbits_are_clustered
    rabbit 1 queues/%2F/orders -X PUT -d '{"durable": true, "arguments": {"x-queue-type": "quorum"}}'
    eventually has '"routed":true' rabbit 2 exchanges/%2F/amq.default/publish \
        -d '{"properties": {"delivery_mode": 2}, "routing_key": "orders", "payload": "teapot", "payload_encoding": "string"}'
    rabbit_has_message 3
}

rabbitmq_keeps_its_messages_in_an_update() {
    deploy 2
    eventually rabbits_are_clustered
    rabbit_has_message 1
}

test_rabbitmq() {
    push rabbitmq
    steps rabbitmq_replicates_a_queue rabbitmq_keeps_its_messages_in_an_update
}

# MongoDB

mongo_stores() {
    eventually inside mongo1 mongo 'mongodb://mongo1,mongo2,mongo3/shop?replicaSet=rs0' --eval \
        "db.items.replaceOne({_id: '$1'}, {}, {upsert: true, writeConcern: {w: 3, wtimeout: 20000}})"
}
mongo_has() {
    for number in 1 2 3; do
        eventually has "$1" inside mongo$number mongo shop --eval 'db.items.find().readPref("nearest").toArray()'
    done
}

mongo_replicates_a_document() {
    deploy 1
    runs_on_every_server
    mongo_stores teapot
    mongo_has teapot
}

mongo_keeps_its_documents_in_an_update() {
    deploy 2
    mongo_stores kettle
    mongo_has teapot
}

test_mongo() {
    push mongo
    steps mongo_replicates_a_document mongo_keeps_its_documents_in_an_update
}

# Redis

sentinel() { inside "sentinel$1" redis-cli -p 26379 "${@:2}"; }
primary() { sentinel 1 sentinel get-master-addr-by-name main | sed -n 1p; }
on_primary() { inside sentinel1 redis-cli -e -h "$(primary)" "$@"; }

redis_replicates() {
    on_primary set "$1" "$2" && has "$2" inside redis1 redis-cli get "$1" && has "$2" inside redis2 redis-cli get "$1"
}

redis_replicates_a_key() {
    deploy 1
    runs_on_every_server
    eventually redis_replicates first teapot
    for number in 1 2 3; do eventually has slaves=1,sentinels=3 sentinel $number info sentinel; done
}

sentinel_keeps_its_state_in_an_update() {
    local id
    id=$(sentinel 1 sentinel myid)
    deploy 2
    has "$id" sentinel 1 sentinel myid
    eventually redis_replicates second kettle
    eventually has teapot on_primary get first
}

sentinel_promotes_the_replica() {
    local old
    old=$(primary)
    sctl stop "redis.$old"
    eventually on_primary set third cup
    has teapot on_primary get first
    sctl start "redis.$old"
    eventually has cup inside "$old" redis-cli get third
}

test_redis() { steps redis_replicates_a_key sentinel_keeps_its_state_in_an_update sentinel_promotes_the_replica; }

# PostgreSQL with Patroni

sql() { inside client sh -c 'psql "$DATABASE_URL" -XAtc "$0"' "$1"; }
leader() { sql "SELECT btrim(pg_read_file('/proc/sys/kernel/hostname'), E'\n')"; }
server_of() { for number in 1 2 3; do if has "$1" on $number 'ctr tasks list -q' > /dev/null; then echo $number; fi; done; }
acknowledged() { inside client cat /data/acknowledged; }
has_acknowledged() { [ "$(acknowledged | wc -l)" -ge "$1" ]; }

has_two_standbys() {
    has async,sync sql "SELECT string_agg(sync_state, ',' ORDER BY sync_state) FROM pg_stat_replication WHERE state = 'streaming'" &&
        has sync_standby inside client wget -qO- http://db:8008/cluster
}

# has_every_row REPLICA: reads that replica's own data.
has_every_row() {
    acknowledged | sort > expected &&
        sctl exec "$1" -- sh -c 'PGPASSWORD=$PATRONI_SUPERUSER_PASSWORD psql -h 127.0.0.1 -XAtc "TABLE orders"' | sort > actual &&
        [ -s expected ] && ! comm -23 expected actual | grep .
}

accepts_writes() {
    eventually acknowledged
    eventually has_acknowledged $(($(acknowledged | wc -l) + 10))
}

every_replica_has_every_row() {
    accepts_writes
    eventually has_two_standbys
    for replica in 0 1 2; do eventually has_every_row patroni.db.$replica; done
}

patroni_replicates_rows() {
    cp "$checkout/Examples/patroni/patroni.yml" .
    sed 's/build: \./image: patroni/' "$checkout/Examples/patroni/compose.yaml" > compose.yaml
    sed -n 's/^ *DATABASE_URL: /DATABASE_URL=/p' compose.yaml > client.env
    # Later deploys remember these files.
    deploy 1 -f compose.yaml -f compose.override.yaml
    eventually sql 'CREATE TABLE IF NOT EXISTS orders (id uuid)'
    every_replica_has_every_row
}

patroni_survives_the_loss_of_the_leaders_server() {
    # The client and sctl use server1, so the leader must be elsewhere.
    if [ "$(server_of "$(leader)")" = 1 ]; then
        has Successfully inside db.0 patronictl switchover --force
        every_replica_has_every_row
    fi
    server_of "$(leader)" | grep '[23]' > lost
    "$machines" cut "$(cat lost)"
    accepts_writes
    has_every_row "$(leader)"
}

the_old_leader_rejoins() {
    "$machines" boot "$(cat lost)"
    every_replica_has_every_row
}

patroni_keeps_its_rows_in_an_update() {
    deploy 2
    every_replica_has_every_row
}

# The copy starts with empty volumes, as on a new cluster.
patroni_restores_a_backup() {
    sql "CREATE TABLE items AS SELECT 'teapot' AS name"
    start_s3 1
    with_credentials sctl backups setup s3:http://server1:9400/backups
    sctl backups run
    sql 'DROP TABLE items'
    sctl backups restore patroni --as copy --yes
    app=copy eventually has teapot sql 'TABLE items'
    sctl rm copy
    refused 'does not exist' sql 'TABLE items'
    sctl backups restore patroni --yes
    eventually has teapot sql 'TABLE items'
    accepts_writes
}

test_patroni() {
    push patroni
    steps patroni_replicates_rows patroni_survives_the_loss_of_the_leaders_server the_old_leader_rejoins \
        patroni_keeps_its_rows_in_an_update patroni_restores_a_backup
}

# Prometheus

has_samples() { http http://server1:9090/api/v1/query --data-urlencode "query=$1" | jq -e '.data.result[0]'; }

prometheus_scrapes_every_server() {
    for number in 1 2 3; do on $number "mkdir -p /srv/metrics && echo server_number $number > /srv/metrics/server.prom"; done
    deploy 1
    eventually has_samples 'sum(server_number{job="first"}) == 6'
    eventually has_samples 'node_filesystem_size_bytes{job="host",mountpoint="/"}'
    for number in 1 2 3; do has_samples "node_uname_info{nodename='server$number'}"; done
    has systemd inside node-exporter.0 cat /proc/1/comm
}

prometheus_keeps_its_samples_with_a_new_configuration() {
    sed -i s/first/second/ prometheus.yml
    deploy 1
    eventually has_samples 'sum(server_number{job="second"}) == 6'
    has_samples 'sum(last_over_time(server_number{job="first"}[1h])) == 6'
}

test_prometheus() {
    push prometheus node-exporter
    steps prometheus_scrapes_every_server prometheus_keeps_its_samples_with_a_new_configuration
}

# WordPress

site=http://server1:8080
as_author() { http -b cookies -c cookies "$@"; }
rest() { as_author -H "X-WP-Nonce: $(as_author "$site/wp-admin/admin-ajax.php?action=rest-nonce")" "$site/?rest_route=/wp/v2/$1" "${@:2}"; }

# publish NAME: creates a post and an upload. The login is valid only while the database and wp-config.php are kept.
publish() {
    head -c 1000000 /dev/urandom | base64 > "$1.txt"
    rest media -F "file=@$1.txt" | jq -er .source_url > "$1.url"
    rest posts -d "status=publish&title=$1&content=About+the+$1" | jq -e .id
}

is_published() {
    for name in "$@"; do
        eventually has "About the $name" http "$site/"
        http "$(cat "$name.url")" | cmp - "$name.txt"
    done
}

compose() { on 1 "cd /srv/$project && docker compose $*"; }

# docker_data PATTERN: lists the owner, mode, time and checksum of the uploads and of the files in the matching volumes.
docker_data() {
    on 1 "find /srv/$project/uploads /var/lib/docker/volumes/${project}_$1 -printf '%p %U:%G %m %T@\n' -type f -exec cksum {} + | sort"
}

installs_docker() {
    install_docker 1
    quietly on 1 'apt-get install -y --no-install-recommends libyaml-0-2'
    install "$bin/sctl" "$SERVERS_DIR/server1/root/usr/local/bin"
}

wordpress_runs_on_docker() {
    sed 's|- wp_data:.*|&\n      - ./uploads:/var/www/html/wp-content/uploads|' "$checkout/Examples/wordpress/compose.yaml" > compose.yaml
    install -D -m 644 -t "$SERVERS_DIR/server1/root/srv/$project" compose.yaml
    compose up --detach --quiet-pull
    eventually has weblog_title http $site/wp-admin/install.php
    has 'Success!' http "$site/wp-admin/install.php?step=2" \
        -d 'weblog_title=Teapots&user_name=ada&admin_email=ada@example.com&admin_password=secret&admin_password2=secret'
    as_author $site/wp-login.php -d 'log=ada&pwd=secret'
    publish teapot
    publish kettle
    is_published teapot kettle
    docker_data wp_data > files.before
}

wordpress_moves_on_the_server() { on 1 "cd /srv/$project && sctl deploy --from-docker --yes"; }
wordpress_moves_over_ssh() { sctl deploy --from-docker root@server1 --yes; }

wordpress_has_lost_nothing() {
    [ -z "$(on 1 'docker ps --quiet')" ]
    docker_data '*' > all.before
    is_published teapot kettle
    publish cup
    sed -i 's/restart: always/&\n    hostname: replaced/' compose.yaml "$SERVERS_DIR/server1/root/srv/$project/compose.yaml"
    if [ "$project" = over-ssh ]; then sctl deploy; else on 1 "cd /srv/$project && sctl deploy"; fi
    is_published teapot kettle cup
}

docker_still_has_the_old_site() {
    docker_data wp_data | diff files.before -
    docker_data '*' | diff all.before -
    sctl rm "$project"
    compose start
    is_published teapot kettle
    [[ $(http "$site/") != *'About the cup'* ]]
    compose down
}

test_wordpress() {
    push wordpress:6 mariadb:10.11
    steps installs_docker
    for project in on-the-server over-ssh; do
        mkdir -p "$work/$project"
        cd "$work/$project"
        steps wordpress_runs_on_docker "wordpress_moves_${project//-/_}" wordpress_has_lost_nothing docker_still_has_the_old_site
    done
}

# Host directories

serves_media() {
    eventually has teapot http http://server1:8070/old
    has kettle http http://server1:8070/new/file
}

services_share_the_directory_that_exists() {
    on 1 'mkdir -p /srv/media'
    on 3 'mkdir -p /srv/media && echo teapot > /srv/media/old'
    deploy 1
    inside worker sh -c 'echo kettle > /new/file'
    serves_media
    deploy 2
    serves_media
}

a_new_deploy_needs_the_server_with_the_directory() {
    sctl rm media
    "$machines" cut 3
    refused '/srv/media is on server3' deploy 2
    "$machines" boot 3
    eventually deploy 2
    serves_media
}

test_media() { steps services_share_the_directory_that_exists a_new_deploy_needs_the_server_with_the_directory; }

if [ ! -d "$work" ]; then
    start_lab 3
    steps sets_up_three_servers
fi
status=0
for app in ${apps:-$all}; do
    mkdir -p "$work/$app"
    [ ! -d "Tests/Applications/$app" ] || cp -r "Tests/Applications/$app" "$work"
    (cd "$work/$app"; "test_$app") &
    if ! wait $!; then
        status=1
        sctl why "$app" || true
        sctl logs --tail 20 "$app" || true
        [ -z "${KEEP:-}" ] || continue
    fi
    [ "$app" = wordpress ] || quietly sctl rm "$app" || status=1
done
exit $status
