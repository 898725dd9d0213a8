global: {scrape_interval: 5s}
scrape_configs:
  - job_name: first
    static_configs: [{targets: ["203.0.113.7:9100", "203.0.113.8:9100", "203.0.113.9:9100"]}]
  - job_name: host
    static_configs: [{targets: ["host.docker.internal:9100"]}]
