# Scrapes every node of a Stellar cluster. Create the two files next to this one:
#
#     sctl access grant prometheus --role view --token > stellar.token
#     sctl access list --ca > stellar-ca.pem
global:
  scrape_interval: 15s

rule_files:
  - rules.yml

scrape_configs:
  - job_name: stellar
    scheme: https
    authorization:
      credentials_file: stellar.token
    tls_config:
      ca_file: stellar-ca.pem
    http_sd_configs:
      # Any node lists all nodes. While this one is down, Prometheus keeps the last list.
      - url: https://10.0.1.33:9001/v1/metrics/targets
        authorization:
          # Prometheus 2.42 has no default for the type here.
          type: Bearer
          credentials_file: stellar.token
        tls_config:
          ca_file: stellar-ca.pem
