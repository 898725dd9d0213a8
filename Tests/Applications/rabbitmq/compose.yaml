# RabbitMQ names each node, and its data directory, after the host name.
x-node: &node
  image: rabbitmq
  restart: unless-stopped
  environment:
    REVISION: ${REVISION}
    RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS: -setcookie secret
    RABBITMQ_CTL_ERL_ARGS: -setcookie secret
  healthcheck: {test: rabbitmq-diagnostics -q ping, interval: 30s, timeout: 30s, retries: 10}
services:
  rabbitmq1:
    <<: *node
    x-stellar: {node: server1}
    hostname: rabbit-1
    ports: ["15671:15672"]
    volumes: ["data1:/var/lib/rabbitmq", "./rabbitmq.conf:/etc/rabbitmq/rabbitmq.conf:ro"]
  rabbitmq2:
    <<: *node
    x-stellar: {node: server2}
    hostname: rabbit-2
    ports: ["15672:15672"]
    volumes: ["data2:/var/lib/rabbitmq", "./rabbitmq.conf:/etc/rabbitmq/rabbitmq.conf:ro"]
  rabbitmq3:
    <<: *node
    x-stellar: {node: server3}
    hostname: rabbit-3
    ports: ["15673:15672"]
    volumes: ["data3:/var/lib/rabbitmq", "./rabbitmq.conf:/etc/rabbitmq/rabbitmq.conf:ro"]
volumes:
  data1:
  data2:
  data3:
