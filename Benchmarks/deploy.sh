#!/usr/bin/env bash
# deploy.sh [ROUNDS]: measures how long it takes to replace the only replica of a server that starts instantly, from the start of
# `sctl deploy` until the new version answers through the proxy (9 rounds). Each round also measures a plain create, and
# `docker service update` on a one-node Swarm. Debian's Docker package is downloaded and unpacked for this, but not installed.
# Then it deploys five services with depends_on, beside `docker compose up --wait`.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
rounds=${1:-9}
lab_setup 1
server='echo $VERSION > /tmp/index.html; exec httpd -f -p 8080 -h /tmp'
sctl=("$bin/sctl" --addr "unix://$work/lab/0/state/stellar.sock")
timer=(/usr/bin/python3 "$root/Benchmarks/deploy_bench.py")

# write_app NAME VERSION [FIELD]
write_app() {
    cat > "$work/$1.yaml" <<END
name: $1
services:
  - name: main
    image: busybox
    process: {args: [sh, -c, '$server'], env: [VERSION=$2]}
    stop_grace_period: 1ms
    ${3-}
END
}

source "$root/Benchmarks/docker.sh"
progress "downloading and starting Docker"
has_swarm=true
start_docker || has_swarm=false
if $has_swarm; then
    quietly within 60 "${docker[@]}" swarm init --advertise-addr 127.0.0.1
    progress "creating the Swarm service"
    # A host port, because Swarm's routing mesh needs IPVS, which not every kernel has.
    quietly within 60 "${docker[@]}" service create --name web --no-resolve-image --env VERSION=first --stop-grace-period 1ms \
        --publish mode=host,published=8080,target=8080 server sh -c "$server"
fi

endpoint='endpoints: [{service: http, host: web.test, port: 8080}]'
write_app plain 0
write_app web first "$endpoint"
quietly within 60 "${sctl[@]}" deploy -f "$work/web.yaml"

creates=() answers=() exits=() swarm_answers=() swarm_exits=()
for ((round = 0; round <= rounds; round++)); do
    progress "round $round of $rounds"
    start=$(now_ms)
    quietly within 60 "${sctl[@]}" apps create -f "$work/plain.yaml"
    creates[round]=$(($(now_ms) - start))
    quietly within 60 "${sctl[@]}" rm plain

    write_app web $round "$endpoint"
    times=$(in_host 0 "${timer[@]}" 80 $round "${sctl[@]}" deploy -f "$work/web.yaml")
    read -r 'answers[round]' 'exits[round]' <<< "$times"

    $has_swarm || continue
    times=$(inside "${timer[@]}" 8080 $round "${docker[@]}" service update --no-resolve-image --env-add VERSION=$round web)
    read -r 'swarm_answers[round]' 'swarm_exits[round]' <<< "$times"
done

# Round 0 is a warm-up.
answer=$(median "${answers[@]:1}")
create=$(median "${creates[@]:1}")
exited=$(median "${exits[@]:1}")
report "new version answers, beside a plain create" "$answer" "$create"
report "the command exits, beside a plain create" "$exited" "$create"
if $has_swarm; then
    report "new version answers, beside Swarm" "$answer" "$(median "${swarm_answers[@]:1}")"
    report "the command exits, beside Swarm" "$exited" "$(median "${swarm_exits[@]:1}")"
else
    echo "Swarm was not measured: apt-get cannot download docker.io"
    exit
fi

# write_project IMAGE VERSION: only api and web have the version. The database takes 0.3 seconds to start.
write_project() {
    cat > "$work/compose.yaml" <<END
name: five
x-server: &server {image: $1, command: [sh, -c, '${server/\$/\$\$}'], stop_grace_period: 0s}
services:
  db:
    <<: *server
    command: [sh, -c, '/bin/busybox sleep 0.3; echo > /tmp/ready; exec httpd -f']
    healthcheck: {test: test -e /tmp/ready, interval: 5s}
  cache: *server
  worker: {<<: *server, depends_on: [cache]}
  api: {<<: *server, environment: [VERSION=$2], depends_on: {db: {condition: service_healthy}}}
  web: {<<: *server, environment: [VERSION=$2], depends_on: [api], ports: ["8081:8080"]}
END
}
quietly "$root/scripts/test/newest-programs.sh" "$work/newest"
compose=(env DOCKER_HOST="unix://$work/docker.sock" "$work/newest/usr/bin/docker-compose" -f "$work/compose.yaml")
declare -A samples
for round in 1 2 3; do
    progress "five services, round $round of 3"
    for version in first update; do
        write_project busybox $version
        times=$(in_host 0 "${timer[@]}" 8081 $version "${sctl[@]}" deploy -f "$work/compose.yaml")
        samples[$version answers]+=" ${times% *}"
        samples[$version exits]+=" ${times#* }"
        write_project server $version
        times=$(inside "${timer[@]}" 8081 $version "${compose[@]}" up --wait)
        samples[$version answers compose]+=" ${times% *}"
        samples[$version exits compose]+=" ${times#* }"
    done
    quietly within 60 "${sctl[@]}" rm five
    quietly within 60 "${compose[@]}" down
done
for name in {first,update}\ {answers,exits}; do
    # shellcheck disable=SC2086
    report "five services, $name, beside Compose" "$(median ${samples[$name]})" "$(median ${samples[$name compose]})"
done
