#!/usr/bin/env bash
# logs.sh [LINES [ROUNDS]]: measures `sctl logs` against `docker logs` on a log of LINES lines (1000000, in 3 rounds).
# Docker is downloaded from Debian testing and unpacked, but not installed.
#
#   -n 5000   the last lines
#   --since   the last 100 lines, by their time. The first search also builds the node's index, so it has a row of its own.
#   --grep    a plain text that about one line in 1000 has, against `docker logs | grep`
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
lines=${1:-1000000} rounds=${2:-3}
lab_setup 1
source "$root/Benchmarks/docker.sh"
start_docker
sctl=("$bin/sctl" --addr "unix://$work/lab/0/state/stellar.sock")
stellar_logs() { within 120 "${sctl[@]}" logs talk.main.0 "$@"; }
docker_logs() { within 120 "${docker[@]}" logs talk "$@"; }
stellar_grep() { stellar_logs --grep "$1"; }
docker_grep() { docker_logs --tail all | grep "$1"; }

progress "writing $lines lines to each log"
cat > "$work/compose.yaml" << END
name: talk
services:
  main:
    image: busybox
    command: [sleep, "1000000"]
    stop_grace_period: 0s
    logging: {driver: json-file, options: {max-size: 100m, max-file: "5"}}
END
quietly within 120 "${sctl[@]}" deploy -f "$work/compose.yaml"
quietly within 60 "${docker[@]}" run -d --name talk --network none --stop-timeout 0 --log-opt max-size=100m --log-opt max-file=5 \
    server /bin/busybox sleep 1000000

ends_with() { [[ $("$1_logs" -n 1) = *"request=$2" ]]; }
# append FIRST LAST: makes both containers print the lines with these numbers.
append() {
    local print=(sh -c '/bin/busybox cat > /proc/1/fd/1') tool
    seq "$1" "$2" | awk '{print "10.0.0." $1 % 250 " GET /items/" $1 " 200 1234 \"Mozilla/5.0 (X11; Linux x86_64)\" request=" $1}' > "$work/lines"
    within 300 "${sctl[@]}" exec talk.main.0 -- "${print[@]}" < "$work/lines"
    within 300 "${docker[@]}" exec -i talk "${print[@]}" < "$work/lines"
    for tool in stellar docker; do wait_for 60 dockerd ends_with $tool "$2"; done
}
append 1 $((lines - 100))
since=$(date -u +%FT%T.%NZ)
append $((lines - 99)) "$lines"

# compare WHAT ROUNDS COMMAND ARGUMENT...: times stellar_COMMAND and docker_COMMAND in turn, and checks that they print the same.
compare() {
    local round t0 t1 t2 ours=() theirs=()
    for ((round = 0; round < $2; round++)); do
        t0=$(now_ms); "stellar_$3" "${@:4}" > "$work/ours"; t1=$(now_ms)
        "docker_$3" "${@:4}" > "$work/theirs"; t2=$(now_ms)
        [ -s "$work/ours" ] || fail "$1: Stellar prints nothing"
        cmp -s "$work/ours" "$work/theirs" || fail "$1: Stellar and Docker print different lines"
        ours+=($((t1 - t0))) theirs+=($((t2 - t1)))
    done
    printf '%-28s %6s ms   Docker %6s ms   ratio %s\n' "$1" "$(median "${ours[@]}")" "$(median "${theirs[@]}")" \
        "$(paired "${ours[*]}" "${theirs[*]}")"
}
compare "logs -n 5000" $((rounds * 3)) logs -n 5000
compare "logs --since, the first time" 1 logs --since "$since"
compare "logs --since" "$rounds" logs --since "$since"
compare "logs --grep" "$rounds" grep request=999
