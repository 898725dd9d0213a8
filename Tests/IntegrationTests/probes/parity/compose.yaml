# The project that DockerParityTests runs on both Docker and Stellar.
name: parity

x-probe: &probe
  image: ${IMAGE}
  command: [sh, /probe.sh, serve]
  configs: [{source: probe, target: /probe.sh}]

services:
  plain:
    <<: *probe
    cpu_quota: 150000
    cpu_period: 100000
    links: ["tuned:linked"]

  tuned:
    extends: {service: disabled}
    profiles: !reset []
    pull_policy: missing
    platform: linux
    runtime: runc
    entrypoint: [sh, /probe.sh]
    command: serve "two words" $$HOME
    environment: {EMPTY: "", NUMBER: 1.50, BOTH: environment, UNSET: null}
    env_file: tuned.env
    labels: {purpose: test}
    user: app
    group_add: ["3000"]
    working_dir: /made/here
    hostname: tuned-host
    container_name: tuned_name
    init: true
    read_only: true
    tty: true
    cap_add: [NET_ADMIN]
    cap_drop: [CHOWN, NET_RAW]
    security_opt: ["no-new-privileges:true"]
    devices: ["/dev/zero:/dev/more-zero:r", "/dev/net:/dev/more-net"]
    dns: [127.0.0.53]
    dns_search: [example.test]
    extra_hosts: ["extra:192.0.2.7"]
    networks: {default: {aliases: [nickname]}, back: {aliases: [hidden]}}
    ports: ["8099:8000"]
    sysctls: {net.core.somaxconn: 777}
    ulimits: {nofile: {soft: 2000, hard: 3000}, core: 0}
    shm_size: 16m
    mem_limit: 64m
    mem_reservation: 16m
    cpus: 1.5
    pids_limit: 200
    oom_score_adj: 900
    logging: {options: {max-size: 1m, max-file: "2"}}
    healthcheck: {test: test "$$(id -un) $$PWD $$BOTH" = "app /made/here environment", interval: 2s}
    tmpfs: [/scratch, "/options:exec,size=1m,mode=750,uid=1000", /root]
    volumes:
      - home:/home/app
      - fresh:/fresh:ro
      - /anonymous
      - ./tuned.env:/mounted.env:ro
      - /usr/share/common-licenses:/host:ro
      - {type: tmpfs, target: /long, tmpfs: {size: 2m}}
    secrets: [token]

  sidecar:
    <<: *probe
    command: [sh, /probe.sh, serve, "8001"]
    network_mode: service:life

  host:
    <<: *probe
    network_mode: host
    pid: host
    ipc: host
    privileged: true

  monitor:
    <<: *probe
    command: [sh, /probe.sh, serve, "8001"]
    network_mode: host
    # Nothing has mounted sysfs in the lab's network namespace, so a read-only first mount would apply to both.
    depends_on: [host]

  isolated:
    <<: *probe
    network_mode: none
    user: "4000"
    stdin_open: true
    configs: [{source: probe, target: /probe.sh}, inline, {source: inline, target: /owned, uid: "4000", mode: 0400}]

  pair:
    expose: [8000]
    <<: *probe
    scale: 2
    deploy: {resources: {limits: {memory: 32m, cpus: "1", pids: 100}}}

  life:
    <<: *probe
    command: [sh, /probe.sh, live]
    environment: {REVISION: "${REVISION:-1}"}
    depends_on: {tuned: {condition: service_healthy}, setup: {condition: service_completed_successfully}}
    restart: on-failure
    stop_signal: SIGUSR1
    stop_grace_period: 1m
    tmpfs: [/scratch]
    volumes: ["events:/events", /anonymous]

  setup:
    <<: *probe
    command: sh -c 'echo ran >> /events/setup'
    volumes: ["events:/events"]

  disabled:
    <<: *probe
    profiles: [debug]

networks:
  back: {internal: true}
volumes: {home: {}, fresh: {}, events: {}}
configs:
  probe: {file: ./probe.sh}
  inline: {content: some text}
secrets:
  token: {file: ./tuned.env}
