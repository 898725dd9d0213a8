#!/usr/bin/env bash
# streams.sh [ROUNDS [MEGABYTES]]: measures, on two nodes, `exec` against `ctr tasks exec` (5 rounds of 10), the latency
# of `logs -f`, and copying a volume of MEGABYTES (1000) against `tar` over TCP with checksums.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
rounds=${1:-5} megabytes=${2:-1000}
lab_setup 2
us() { local t=$EPOCHREALTIME; echo "${t/[.,]/}"; }

cat > "$work/app.json" <<'END'
{"name": "bench", "services": [{"name": "main", "image": "busybox", "node": "node-0", "volumes": ["data:/data"],
    "process": {"args": ["sh", "-c", "while echo line; do sleep 0.2; done"]}}]}
END
on 0 apps create -f "$work/app.json" --progress none

ours="" floor=""
for ((i = 0; i < rounds * 10; i++)); do
    start=$(us)
    on 0 exec bench.main -- true
    ours+=" $(($(us) - start))" start=$(us)
    ctr -a "$work/lab/0/containerd/containerd.sock" -n "$prefix-0" tasks exec --exec-id "x$i" bench.main.0 true
    floor+=" $(($(us) - start))"
done
ours=$(median $ours) floor=$(median $floor)
printf '%-44s %6s us   ctr  %6s us   ratio %s\n' "exec true" "$ours" "$floor" "$(ratio "$ours" "$floor")"

# lines NODE: follows the log through NODE, and prints the microseconds from each line's timestamp to its arrival.
lines() {
    { timeout 5 "$bin/sctl" --addr "unix://$work/lab/$1/state/stellar.sock" -o json logs -f -n 1 bench || true; } |
        python3 -u -c '
import datetime, json, sys, time
for line in sys.stdin:
    now, text = time.time(), json.loads(line)["time"]
    whole, fraction = text.rstrip("Z").split(".")
    then = datetime.datetime.fromisoformat(whole + "+00:00").timestamp() + float("0." + fraction)
    print(int((now - then) * 1e6))' | tail -n +2
}
for node in 0 1; do
    printf '%-44s %6s us\n' "a line in logs -f, $([ $node = 0 ] && echo same || echo other) node" "$(median $(lines $node))"
done

volume=$work/lab/0/data/volumes/bench.data/data
dd if=/dev/urandom of="$volume/file" bs=1M count="$megabytes" status=none
ours="" floor=""
for ((i = 0; i < rounds; i++)); do
    start=$(us)
    on 1 --quiet volumes copy bench --to node-1 > /dev/null
    ours+=" $(($(us) - start))"
    # Otherwise the next round would send only the differences.
    quietly on 1 volumes delete bench.data --node node-1
    rm -rf "$work/copy" && mkdir "$work/copy"
    start=$(us)
    in_host 1 bash -c "python3 -c 'import shutil, socket, sys
s = socket.create_server((\"\", 7000)); shutil.copyfileobj(s.accept()[0].makefile(\"rb\"), sys.stdout.buffer, 1 << 20)' | tee >(sha256sum > $work/there) | tar -xpf - -C $work/copy; sync -f $work/copy" &
    until in_host 1 ss -ltn | grep -q :7000; do sleep 0.01; done
    in_host 0 bash -c "tar -cf - -C $volume . | tee >(sha256sum > $work/here) > /dev/tcp/10.77.0.2/7000"
    wait $!
    floor+=" $(($(us) - start))"
done
ours=$(median $ours) floor=$(median $floor)
printf '%-44s %6s ms   tar  %6s ms   ratio %s\n' "copy of a volume of $megabytes MB" "$(ratio "$ours" 1000 | cut -d. -f1)" \
    "$(ratio "$floor" 1000 | cut -d. -f1)" \
    "$(ratio "$floor" "$ours")"
