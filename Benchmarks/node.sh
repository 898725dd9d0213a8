#!/usr/bin/env bash
# node.sh [SECONDS]: runs 20 idle containers on Stellar, Docker Compose, Nomad and Docker Swarm, and measures for SECONDS (30).
#
# Memory is the PSS of all of a tool's processes, with shims and log writers, but without containerd. CPU covers the same
# processes. Nomad runs on Docker, and must be in PATH; conda-forge has it. The last line has Stellar's ratios to Compose.
set -euo pipefail
source "$(dirname "$0")/lib.sh"
help_if_requested "$@"
seconds=${1:-30}
count=20
declare -A cpu memory
lab_setup 1
source "$root/Benchmarks/docker.sh"
start_docker
# This duration identifies the containers' processes.
duration=100$$
file=$work/compose.yaml

write_project() {
    echo "{$2, services: {idle: {image: $1, command: [/bin/busybox, sleep, '$duration'], stop_grace_period: 0s,
        deploy: {replicas: $count${3-}}}}}" > "$file"
}
runs() { [ "$(pgrep -cxf "/bin/busybox sleep $duration")" = "$1" ]; }
nomad_pids() { docker_pids; echo "$nomad_pid"; pgrep -P "$nomad_pid"; }

# measure TOOL PROCESSES COMMAND...: PROCESSES is a function that lists the tool's pids, and COMMAND starts the containers.
measure() {
    local start took all
    wait_for 120 dockerd runs 0
    start=$(now_ms)
    quietly "${@:3}" &
    wait_for 120 dockerd runs $count
    took=$(($(now_ms) - start))
    wait $!
    sleep 15
    mapfile -t all < <($2; pgrep -f "containerd-shim.* $work/")
    cpu[$1]=$(cpu_per_second "$seconds" "${all[@]}")
    memory[$1]=$(pss_mb "${all[@]}")
    runs $count || fail "$1 has lost containers"
    printf '%-8s all running after %5s ms   idle CPU %5s ms/s   memory %6s MB\n' "$1" "$took" "${cpu[$1]}" "${memory[$1]}"
}

write_project busybox 'name: node'
quietly on 0 images pull busybox
measure stellar stellar_pids on 0 deploy -f "$file"
quietly on 0 rm node

compose=(env DOCKER_HOST="unix://$work/docker.sock" "$programs/bin/docker-compose" -f "$file")
write_project server 'name: node'
measure compose docker_pids "${compose[@]}" up -d
quietly "${compose[@]}" down

if command -v nomad > /dev/null; then
    # Nomad always pulls the tag `latest`.
    "${docker[@]}" tag server server:1
    echo "{\"Job\": {\"ID\": \"node\", \"TaskGroups\": [{\"Name\": \"idle\", \"Count\": $count, \"Tasks\": [{\"Name\": \"idle\",
        \"Driver\": \"docker\", \"Resources\": {\"CPU\": 20, \"MemoryMB\": 32}, \"KillSignal\": \"SIGKILL\",
        \"Config\": {\"image\": \"server:1\", \"args\": [\"/bin/busybox\", \"sleep\", \"$duration\"]}}]}]}}" > "$work/job.json"
    # By default, Nomad asks HashiCorp for updates, and probes the metadata services of four clouds.
    cat > "$work/nomad.hcl" <<END
disable_update_check = true
client {
  options = {
    "fingerprint.denylist" = "env_aws,env_azure,env_digitalocean,env_gce"
  }
}
END
    background nomad env -i PATH="$PATH" DOCKER_HOST="unix://$work/docker.sock" TMPDIR="$work/docker" \
        nomad agent -dev -log-level warn -config "$work/nomad.hcl"
    nomad_pid=$pid
    wait_for 120 nomad inside sh -c 'nomad node status | grep -q ready'
    measure nomad nomad_pids inside nomad job run -detach -json "$work/job.json"
    # In development mode, the agent stops its containers.
    kill -INT "$nomad_pid"
    wait "$nomad_pid" || true
else
    echo "nomad    not measured, because it is not in PATH"
fi

# Swarm runs last, because it makes dockerd larger.
quietly within 60 "${docker[@]}" swarm init --advertise-addr 127.0.0.1
write_project server 'version: "3.8"' ', endpoint_mode: dnsrr'
measure swarm docker_pids "${docker[@]}" stack deploy --resolve-image never -c "$file" node

echo "stellar against compose: memory $(ratio "${memory[stellar]}" "${memory[compose]}"), idle CPU $(ratio "${cpu[stellar]}" "${cpu[compose]}")"
