# A project that always runs on Docker, on the victim's host.
name: legacy
services:
  old:
    image: ${IMAGE}
    command: [redis-server, --protected-mode, "no", --save, ""]
    ports: ["6382:6379"]
networks:
  default:
    # Docker 28 would otherwise block Stellar's containers itself, unlike earlier versions.
    driver_opts: {com.docker.network.bridge.gateway_mode_ipv4: nat-unprotected}
