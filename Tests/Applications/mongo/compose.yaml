x-member: &member
  image: mongo
  restart: always
  command: mongod --replSet rs0 --bind_ip_all
  environment:
    REVISION: ${REVISION}
  healthcheck: {test: [CMD, mongo, --quiet, --eval, "db.adminCommand('ping')"], interval: 10s, start_period: 2m}
services:
  mongo1:
    <<: *member
    x-stellar: {node: server1}
    volumes: ["data1:/data/db"]
  mongo2:
    <<: *member
    x-stellar: {node: server2}
    volumes: ["data2:/data/db"]
  mongo3:
    <<: *member
    x-stellar: {node: server3}
    volumes: ["data3:/data/db"]
  init:
    image: mongo
    depends_on:
      mongo1: {condition: service_healthy}
      mongo2: {condition: service_healthy}
      mongo3: {condition: service_healthy}
    command:
      - mongo
      - --host=mongo1
      - --eval
      - 'rs.initiate({_id: "rs0", members: [1, 2, 3].map(n => ({_id: n, host: "mongo" + n}))})'
volumes:
  data1:
  data2:
  data3:
