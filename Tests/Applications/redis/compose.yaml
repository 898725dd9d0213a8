x-redis: &redis
  image: redis
  restart: always
  environment:
    REVISION: ${REVISION}
services:
  redis1:
    <<: *redis
    x-stellar: {node: server1}
    command: redis-server --appendonly yes --replica-announce-ip redis1
    volumes: ["data1:/data"]
  redis2:
    <<: *redis
    x-stellar: {node: server2}
    command: redis-server --appendonly yes --replica-announce-ip redis2 --replicaof redis1 6379
    volumes: ["data2:/data"]
  # Each Sentinel saves its state by rewriting its configuration file.
  sentinel1:
    <<: *redis
    x-stellar: {node: server1}
    command: redis-server /etc/redis/sentinel.conf --sentinel
    depends_on: [redis1, redis2]
    volumes: ["./sentinel1:/etc/redis"]
  sentinel2:
    <<: *redis
    x-stellar: {node: server2}
    command: redis-server /etc/redis/sentinel.conf --sentinel
    depends_on: [redis1, redis2]
    volumes: ["./sentinel2:/etc/redis"]
  sentinel3:
    <<: *redis
    x-stellar: {node: server3}
    command: redis-server /etc/redis/sentinel.conf --sentinel
    depends_on: [redis1, redis2]
    volumes: ["./sentinel3:/etc/redis"]
volumes:
  data1:
  data2:
