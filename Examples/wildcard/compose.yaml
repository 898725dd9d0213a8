# Orders and renews a certificate for *.DOMAIN. See README.md.
name: wildcard

x-jobs:
  renew:
    build: .
    # The arguments are passed to lego.
    command: sh /renew.sh --dns rfc2136 --dns.resolvers 1.1.1.1:53
    triggers: {schedule: "37 4 * * *"}
    environment:
      DOMAIN: ${DOMAIN:?such as preview.example.com}
      EMAIL: ${EMAIL:?the address for your ACME account}
      RENEW_DAYS: ${RENEW_DAYS:-30}
      RFC2136_NAMESERVER: ${DNS_SERVER:?the primary server of the zone}
      RFC2136_TSIG_ALGORITHM: hmac-sha256.
      RFC2136_TSIG_KEY: stellar
      RFC2136_TSIG_SECRET: secret://dns_key
    volumes: ["./renew.sh:/renew.sh:ro", "data:/data"]
    x-stellar:
      api: admin
      job: {timeout: 15m}

volumes:
  data:

secrets:
  dns_key: {external: true}
