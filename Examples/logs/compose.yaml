# Sends the output of all replicas and jobs to a syslog server. See README.md.
name: logs

services:
  collector:
    build: .
    command: sh /collect.sh
    deploy:
      mode: global
      # Include the nodes behind NAT.
      placement: {preferences: [{spread: node.labels.stellar.group}]}
    environment:
      LOG_HOST: ${LOG_HOST:?the syslog server}
      LOG_PORT: ${LOG_PORT:-514}
    volumes:
      - /var/lib/stellar/containers:/logs/containers:ro
      - /var/lib/stellar/ended:/logs/ended:ro
      - ./collect.sh:/collect.sh:ro
      - ./rsyslog.conf:/etc/rsyslog.conf:ro
      - state:/state

volumes:
  state:
    x-stellar: {scope: replica}
