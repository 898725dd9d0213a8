# PostgreSQL with automatic failover on three nodes. See README.md.
name: patroni

x-member: &member
  build: .
  restart: always
  deploy:
    replicas: 3
    placement: {max_replicas_per_node: 1}
  # The backup service saves a dump instead of these volumes.
  x-stellar: {backup: false}

services:
  etcd:
    <<: *member
    # A replica's host name is APP.SERVICE.NUMBER, and the others reach it as SERVICE.NUMBER.
    command:
      - sh
      - -c
      - |
        name=$$(hostname | cut -d . -f 2-)
        exec etcd --name $$name --initial-advertise-peer-urls http://$$name:2380 --advertise-client-urls http://$$name:2379
    environment:
      ETCD_DATA_DIR: /data/etcd
      ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
      ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
      ETCD_INITIAL_CLUSTER: etcd.0=http://etcd.0:2380,etcd.1=http://etcd.1:2380,etcd.2=http://etcd.2:2380
      ETCD_AUTO_COMPACTION_RETENTION: 1h
    # etcd has no password, so only Patroni may reach it.
    networks: [election]
    volumes: ["etcd:/data"]
    healthcheck: {test: etcdctl endpoint health, interval: 5s, retries: 60, start_period: 5m}

  db:
    <<: *member
    command:
      - sh
      - -c
      - |
        name=$$(hostname | cut -d . -f 2-)
        export PATRONI_NAME=$$name PATRONI_POSTGRESQL_CONNECT_ADDRESS=$$name:5432 PATRONI_RESTAPI_CONNECT_ADDRESS=$$name:8008
        exec patroni /etc/patroni.yml
    init: true
    environment:
      PATRONI_SUPERUSER_USERNAME: postgres
      PATRONI_SUPERUSER_PASSWORD: secret://db_password
      PATRONI_REPLICATION_USERNAME: replicator
      PATRONI_REPLICATION_PASSWORD: secret://replication_password
      PATRONI_RESTAPI_USERNAME: patroni
      PATRONI_RESTAPI_PASSWORD: secret://api_password
      PATRONICTL_CONFIG_FILE: /etc/patroni.yml
    networks: [default, election]
    volumes: ["data:/data", "./patroni.yml:/etc/patroni.yml:ro"]
    depends_on:
      etcd: {condition: service_healthy}
    # Standbys must pass this check too, or Stellar would restart them.
    healthcheck: {test: pg_isready -h 127.0.0.1, interval: 5s, retries: 60, start_period: 1h}
    shm_size: 256m
    stop_grace_period: 1m

  backup:
    build: .
    restart: always
    command: sleep infinity
    init: true
    environment:
      # Clients try each replica until they find the leader. Give your own services the same settings.
      DATABASE_URL: postgres://postgres:secret://db_password@db.0,db.1,db.2/postgres?target_session_attrs=read-write&connect_timeout=3&tcp_user_timeout=10000&keepalives_idle=5&keepalives_interval=2
    depends_on:
      db: {condition: service_healthy}
    x-stellar:
      backup:
        dump: [sh, -c, 'pg_dump --format custom --compress 0 "$$DATABASE_URL"']
        restore: [sh, -c, 'pg_restore --clean --if-exists --single-transaction --dbname "$$DATABASE_URL"']
        replaces: []

networks:
  election:

volumes:
  etcd: {x-stellar: {scope: replica}}
  data: {x-stellar: {scope: replica}}

secrets:
  db_password: {x-generate: true}
  replication_password: {x-generate: true}
  api_password: {x-generate: true}
