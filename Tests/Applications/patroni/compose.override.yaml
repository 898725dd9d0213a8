# Adds a client to Examples/patroni. The client records each row that the database acknowledges.
services:
  etcd:
    environment: {REVISION: "${REVISION}"}
  db:
    environment: {REVISION: "${REVISION}"}
  client:
    image: patroni
    init: true
    env_file: client.env
    command:
      - sh
      - -c
      - |
        while sleep 0.2; do
          id=$$(cat /proc/sys/kernel/random/uuid)
          psql "$$DATABASE_URL" -qc "INSERT INTO orders VALUES ('$$id')" && echo $$id >> /data/acknowledged
        done
    volumes: ["client:/data"]
    x-stellar: {node: server1}
volumes:
  client:
