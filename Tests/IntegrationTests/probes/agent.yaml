# A service on the host network that does not declare its port, and one behind a port of every node.
name: agent
services:
  main:
    image: ${IMAGE}
    command: [redis-server, --protected-mode, "no", --save, "", --port, "6383"]
    network_mode: host
    x-stellar: {node: "${NODE}", update: {min_healthy_time: 0s}}
  site:
    image: ${IMAGE}
    command: [redis-server, --protected-mode, "no", --save, ""]
    ports: [{published: "${PORT}", target: 6379, mode: ingress}]
    x-stellar: {placement_preference: {node_ids: ["${NODE}"]}, update: {min_healthy_time: 0s}}
