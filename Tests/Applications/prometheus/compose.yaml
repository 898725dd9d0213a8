services:
  prometheus:
    image: prometheus
    container_name: prometheus
    restart: unless-stopped
    command: [--config.file=/etc/prometheus/prometheus.yml, --storage.tsdb.path=/prometheus]
    ports: ["9090:9090"]
    extra_hosts: ["host.docker.internal:host-gateway"]
    volumes: ["./prometheus.yml:/etc/prometheus/prometheus.yml", "data:/prometheus"]
  node_exporter:
    image: node-exporter
    restart: unless-stopped
    command: [--path.rootfs=/host, --collector.textfile.directory=/host/srv/metrics]
    network_mode: host
    pid: host
    volumes: ["/:/host:ro,rslave"]
    deploy: {mode: global}
volumes:
  data:
