#!/usr/bin/env bash
# deploy.sh [ROUNDS]: measures how long it takes to replace the only replica of a server that starts instantly, from the start of
# `sctl deploy` until the new version answers through the proxy (9 rounds). Each round also measures a plain create.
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

endpoint='endpoints: [{service: http, host: web.test, port: 8080}]'
write_app plain 0
write_app web first "$endpoint"
quietly within 60 "${sctl[@]}" deploy -f "$work/web.yaml"

creates=() answers=() exits=()
for ((round = 0; round <= rounds; round++)); do
    progress "round $round of $rounds"
    start=$(now_ms)
    quietly within 60 "${sctl[@]}" apps create -f "$work/plain.yaml"
    creates[round]=$(($(now_ms) - start))
    quietly within 60 "${sctl[@]}" rm plain

    write_app web $round "$endpoint"
    times=$(in_host 0 "${timer[@]}" 80 $round "${sctl[@]}" deploy -f "$work/web.yaml")
    read -r 'answers[round]' 'exits[round]' <<< "$times"
done

# Round 0 is a warm-up.
answer=$(median "${answers[@]:1}")
create=$(median "${creates[@]:1}")
exited=$(median "${exits[@]:1}")
report "new version answers, beside a plain create" "$answer" "$create"
report "the command exits, beside a plain create" "$exited" "$create"
