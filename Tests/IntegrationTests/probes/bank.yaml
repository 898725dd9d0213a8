# The victim. Every service is a Redis without a password.
name: bank
x-server: &server
  image: ${IMAGE}
  command: [redis-server, --protected-mode, "no", --save, ""]
  x-stellar: {node: "${NODE}", update: {min_healthy_time: 0s}}
services:
  redis:
    <<: *server
    ports: ["127.0.0.1:6380:6379"]
  api:
    <<: *server
    networks: [default, edge]
  site:
    <<: *server
    ports: [{published: 6381, target: 6379, mode: ingress}]
    x-stellar: {placement_preference: {node_ids: ["${NODE}"]}, update: {min_healthy_time: 0s}}
networks:
  edge: {name: edge}
