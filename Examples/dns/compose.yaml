# Points a DNS name at the cluster's healthy public addresses. See README.md.
name: dns

x-jobs:
  update:
    build: .
    command: sh /update.sh
    triggers: {schedule: "@addresses"}
    environment:
      DNS_SERVER: ${DNS_SERVER:?the primary server of the zone}
      DNS_ZONE: ${DNS_ZONE:?such as example.com}
      DNS_NAME: ${DNS_NAME:?such as www.example.com}
    volumes: ["./update.sh:/update.sh:ro"]
    secrets: [tsig_key]
    x-stellar:
      job: {timeout: 1m}

secrets:
  # hmac-sha256:KEY_NAME:BASE64
  tsig_key: {external: true}
