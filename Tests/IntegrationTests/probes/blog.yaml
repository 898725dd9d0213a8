# The project whose containers are compromised.
name: blog
x-server: &server
  image: ${IMAGE}
  command: [redis-server, --protected-mode, "no", --save, ""]
  x-stellar: {node: "${NODE}", update: {min_healthy_time: 0s}}
services:
  web:
    <<: *server
    networks: [default, edge]
  cache: *server
  vault:
    <<: *server
    networks: [closed]
  router:
    <<: *server
    cap_add: [NET_ADMIN, NET_RAW]
  mapped:
    <<: *server
    cap_add: [NET_ADMIN]
    x-stellar: {node: "${NODE}", update: {min_healthy_time: 0s}, userns: auto}
networks:
  edge: {external: true}
  closed: {internal: true}
