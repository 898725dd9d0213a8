#!/usr/bin/env bash
# create.sh [ROUNDS [MANY]]: measures the time to start one networked container and ten at once (9 rounds), and then MANY (200)
# once. Alternates between `sctl apps create` and the same steps by hand: network namespace, CNI bridge plugin with host-local,
# `ctr run -d`.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
rounds=${1:-9} many=${2:-200}
bench_setup
start_containerd
start_registry
push_image
inside "${ctr[@]}" images pull --plain-http "$image" > /dev/null
start_stellar

app() { # app NAME SERVICES
    local i services=""
    for ((i = 0; i < $2; i++)); do
        services+="${services:+,}{\"name\":\"s$i\",\"image\":\"$image\",\"process\":{\"args\":[\"sleep\",\"1000\"]},\"network\":true,\"stop_grace_period\":\"1ms\"}"
    done
    echo "{\"name\":\"$1\",\"services\":[$services]}"
}
app one 1 > "$work/one.json"
app ten 10 > "$work/ten.json"

floor_one=() ours_one=() floor_ten=() ours_ten=() ours_down=() floor_downs=()
for ((round = 0; round <= rounds; round++)); do
    t0=$(now_ms); floor_up "${floors}f" "$image"; t1=$(now_ms)
    quietly inside "$bin/sctl" apps create -f "$work/one.json"; t2=$(now_ms)
    floor_down "${floors}f"; t3=$(now_ms)
    quietly inside "$bin/sctl" apps delete one; t4=$(now_ms)
    # The first round is a warm-up.
    [ $round = 0 ] && continue
    floor_one+=($((t1 - t0))) ours_one+=($((t2 - t1))) floor_downs+=($((t3 - t2))) ours_down+=($((t4 - t3)))
done
for ((round = 0; round < (rounds + 1) / 2; round++)); do
    t0=$(now_ms)
    ups=()
    for i in $(seq 10); do floor_up "$floors$i" "$image" & ups+=($!); done
    wait "${ups[@]}"
    t1=$(now_ms)
    quietly inside "$bin/sctl" apps create -f "$work/ten.json"
    t2=$(now_ms)
    for i in $(seq 10); do floor_down "$floors$i"; done
    quietly inside "$bin/sctl" apps delete ten
    floor_ten+=($((t1 - t0))) ours_ten+=($((t2 - t1)))
done

report "one networked container up" "$(median "${ours_one[@]}")" "$(median "${floor_one[@]}")" create
report "one networked container down" "$(median "${ours_down[@]}")" "$(median "${floor_downs[@]}")" delete
report "ten services of one app up" "$(median "${ours_ten[@]}")" "$(median "${floor_ten[@]}")" create-ten

[ "$many" != 0 ] || exit 0
# in_batches COMMAND [ARGUMENT]: runs a baseline step for all containers, 16 at a time like the daemon.
in_batches() {
    local i worker workers=()
    for ((worker = 0; worker < 16; worker++)); do
        for ((i = worker; i < many; i += 16)); do "$1" "$floors$i" "${@:2}"; done &
        workers+=($!)
    done
    for worker in "${workers[@]}"; do wait "$worker"; done
}
app many 1 | sed "s/\"network\":true/&,\"replicas\":$many/" > "$work/many.json"
t0=$(now_ms); in_batches floor_up "$image"; t1=$(now_ms)
in_batches floor_down; t2=$(now_ms)
quietly inside "$bin/sctl" apps create -f "$work/many.json"; t3=$(now_ms)
quietly inside "$bin/sctl" apps delete many; t4=$(now_ms)
report "$many replicas up" $((t3 - t2)) $((t1 - t0))
report "$many replicas down" $((t4 - t3)) $((t2 - t1))
