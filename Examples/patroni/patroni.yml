# compose.yaml supplies each replica's name, addresses and passwords.
scope: pg
etcd3:
  hosts: [etcd.0:2379, etcd.1:2379, etcd.2:2379]
restapi:
  listen: 0.0.0.0:8008

# Patroni reads this section only once. To change it later, use `patronictl edit-config`.
bootstrap:
  initdb: [data-checksums, {encoding: UTF8}, {locale: C.UTF-8}]
  dcs:
    # A commit succeeds only when two servers have it.
    synchronous_mode: true
    synchronous_mode_strict: true
    # The leader survives an outage of etcd, as long as it reaches both standbys.
    failsafe_mode: true
    postgresql:
      use_pg_rewind: true
      parameters:
        # The log that is kept for a standby that is down. A standby that needs more must be reinitialized.
        wal_keep_size: 1GB
        max_slot_wal_keep_size: 4GB

postgresql:
  listen: 0.0.0.0:5432
  data_dir: /data/postgres
  pgpass: /tmp/pgpass
  parameters:
    unix_socket_directories: /tmp
  pg_hba:
    - host all all all scram-sha-256
    - host replication replicator all scram-sha-256
