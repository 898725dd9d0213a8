#!/usr/bin/env bash
# compare.sh [ROUNDS [TOOL...]]: runs a project of five services on Stellar, and on the TOOLs compose and swarm (3 rounds, both).
# Docker and Compose are downloaded from Debian testing and unpacked, but not installed.
#
#   deploy    until the project serves
#   update    until two dependent services serve a new version
#   restart   until all services have restarted and the project serves
#   remove    until the command exits
#   ps        the time to list the containers
#   memory    the PSS of the tool's processes while the project is idle, without containerd and its shims
#   cpu       their CPU time per second
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
rounds=${1:-3}
tools=("${@:2}")
[ $# -gt 1 ] || tools=(compose swarm)
lab_setup 1
source "$root/Benchmarks/docker.sh"
start_docker
file=$work/compose.yaml
sctl=("$bin/sctl" --addr "unix://$work/lab/0/state/stellar.sock")
compose=(env DOCKER_HOST="unix://$work/docker.sock" "$programs/bin/docker-compose" -f "$file")
services=(db cache worker api web)

# write_project TOOL VERSION: only api and web have the version. The database takes 0.3 seconds to start.
write_project() {
    local image=server name='name: five' db='{db: {condition: service_healthy}}' port='"8081:8080"' extra=''
    case $1 in
        stellar) image=busybox ;;
        # Swarm has no project name or dependencies. Its routing mesh needs IPVS, which not every kernel has.
        swarm)
            name='version: "3.8"' db='[db]' port='{target: 8080, published: 8081, mode: host}'
            extra='deploy: {endpoint_mode: dnsrr, update_config: {monitor: 1ms}}'
            ;;
    esac
    cat > "$file" << END
$name
x-server: &server
  image: $image
  command: [sh, -c, 'echo \$\$VERSION > /tmp/index.html; exec httpd -f -p 8080 -h /tmp']
  stop_grace_period: 0s
  $extra
services:
  db:
    <<: *server
    command: [sh, -c, '/bin/busybox sleep 0.3; echo > /tmp/ready; exec httpd -f']
    healthcheck: {test: test -e /tmp/ready, interval: 5s}
  cache: *server
  worker: {<<: *server, depends_on: [cache]}
  api: {<<: *server, environment: [VERSION=$2], depends_on: $db}
  web: {<<: *server, environment: [VERSION=$2], depends_on: [api], ports: [$port]}
END
}

# describe TOOL: sets the tool's commands, the function that enters its network, and the function that lists its processes.
describe() {
    enter=(inside) processes=docker_pids
    case $1 in
        stellar)
            enter=(in_host 0) processes=stellar_pids
            up=("${sctl[@]}" deploy -f "$file") restart=("${sctl[@]}" restart five)
            down=("${sctl[@]}" rm five) ps=("${sctl[@]}" ps five)
            ;;
        compose) up=("${compose[@]}" up --wait) restart=("${compose[@]}" restart) down=("${compose[@]}" down) ps=("${compose[@]}" ps) ;;
        swarm)
            up=("${docker[@]}" stack deploy --detach=false --resolve-image never -c "$file" five)
            restart=(xargs -a "$work/services" -n 1 -P 5 "${docker[@]}" service update --force --no-resolve-image)
            down=("${docker[@]}" stack rm --detach=false five) ps=("${docker[@]}" stack ps five)
            ;;
        *) fail "unknown tool '$1'; see --help" ;;
    esac
}

# until_serving VERSION COMMAND...: prints the milliseconds until the version answers, and until the command exits.
until_serving() { "${enter[@]}" /usr/bin/python3 "$root/Benchmarks/deploy_bench.py" 8081 "$@"; }
elapsed() {
    local start
    start=$(now_ms)
    quietly within 120 "$@"
    echo $(($(now_ms) - start))
}

declare -A samples
# shellcheck disable=SC2046
measure() {
    local tool=$1 round=$2 step times
    progress "$tool, round $round of $rounds"
    describe "$tool"
    for step in deploy update; do
        write_project "$tool" $step
        times=$(until_serving $step "${up[@]}")
        samples[$tool $step]+=" ${times% *}"
    done
    times=$(until_serving update "${restart[@]}")
    samples[$tool restart]+=" $((${times% *} > ${times#* } ? ${times% *} : ${times#* }))"
    for _ in 1 2 3 4 5; do samples[$tool ps]+=" $(elapsed "${ps[@]}")"; done
    if [ "$round" = "$rounds" ]; then
        sleep 5
        samples[$tool cpu]=$(cpu_per_second 20 $($processes))
        samples[$tool memory]=$(pss_mb $($processes))
    fi
    samples[$tool remove]+=" $(elapsed "${down[@]}")"
}

for ((round = 1; round <= rounds; round++)); do
    for tool in stellar "${tools[@]}"; do [ "$tool" = swarm ] || measure "$tool" $round; done
done
# Swarm runs last, because it makes dockerd larger.
if [[ " ${tools[*]} " = *" swarm "* ]]; then
    printf 'five_%s\n' "${services[@]}" > "$work/services"
    quietly within 60 "${docker[@]}" swarm init --advertise-addr 127.0.0.1
    for ((round = 1; round <= rounds; round++)); do
        # Swarm removes the previous round's network in the background.
        wait_for 60 dockerd refused 'not found' "${docker[@]}" network inspect five_default
        measure swarm $round
    done
fi

# shellcheck disable=SC2086
for pair in deploy:ms update:ms restart:ms remove:ms ps:ms memory:MB cpu:ms/s; do
    step=${pair%:*} ours=$(median ${samples[stellar $step]})
    printf '%-8s %-5s stellar %7s' "$step" "${pair#*:}" "$ours"
    for tool in "${tools[@]}"; do
        theirs=$(median ${samples[$tool $step]})
        printf '   %s %7s  ratio %s' "$tool" "$theirs" "$(ratio "$ours" "$theirs")"
        record "$tool-$step" "$(ratio "$ours" "$theirs")"
    done
    echo
done
