#!/usr/bin/env bash
# project.sh [SERVICES [ROUNDS]]: measures how the time to read and plan a project grows, from a fifth of SERVICES to all of
# them (500, in 3 rounds). Each service has a volume, a mounted directory and a host name.
#
#   config     sctl config, against docker compose config
#   dry run    sctl deploy --dry-run, on a cluster with one node
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
services=${1:-500} rounds=${2:-3}
[[ $services =~ ^[1-9][0-9]{1,2}$ ]] || fail "give 10 to 999 services"
lab_setup 1
quietly "$root/scripts/test/newest-programs.sh" "$work/newest" || fail "cannot download Docker Compose"

write_project() {
    jq -n --argjson count "$1" '
        def each(entry): [range($count) | entry] | add;
        {
            name: "many",
            services: each({"s\(.)": {
                image: "busybox", volumes: ["v\(.):/data", "./c\(.):/c"], "x-ports": ["s\(.).test:80/http"],
                depends_on: (if . % 10 == 0 then [] else ["s\(. - 1)"] end)
            }}),
            volumes: each({"v\(.)": null})
        }' > "$work/project/compose.yaml"
}

# milliseconds COMMAND...: prints the median time of a command in the project.
milliseconds() {
    local round start times=()
    for ((round = 0; round < rounds; round++)); do
        start=$(now_ms)
        (cd "$work/project" && quietly within 300 "$@") || fail "$* failed"
        times+=($(($(now_ms) - start)))
    done
    median "${times[@]}"
}

mkdir "$work/project"
for count in $((services / 5)) "$services"; do
    write_project "$count"
    ours=$(milliseconds "$bin/sctl" config)
    theirs=$(milliseconds "$work/newest/usr/bin/docker-compose" config)
    plan=$(milliseconds "$bin/sctl" --addr "unix://$work/lab/0/state/stellar.sock" deploy --dry-run)
    printf '%4s services   config %6s ms   Compose %6s ms   ratio %s   dry run %6s ms\n' \
        "$count" "$ours" "$theirs" "$(ratio "$ours" "$theirs")" "$plan"
done
