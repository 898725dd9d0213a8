name: shop
services:
  # nginx serves the page, and passes /api/ to http://api:8080.
  - name: web
    image: registry.example.com/shop/web:1
    replicas: 2
    endpoints: ["shop.example.com:8080/https"]

  - name: api
    image: registry.example.com/shop/app:1
    replicas: 2
    process:
      env: ["DATABASE_URL=postgresql://postgres:change-me@db/postgres"]
    depends_on: { db: service_healthy }
    # Runs once per deploy, with the new image. If it fails, the old version keeps running.
    pre_start:
      - command: [python3, migrate.py]
    health_check: { port: 8080, path: /healthz, interval: 10s }

  - name: worker
    image: registry.example.com/shop/app:1
    process:
      command: [python3, worker.py]
      env: ["DATABASE_URL=postgresql://postgres:change-me@db/postgres"]
    # The worker needs the tables that the api's migration creates.
    depends_on: { api: service_healthy }

  - name: report
    image: registry.example.com/shop/app:1
    process:
      command: [python3, report.py]
      env: ["DATABASE_URL=postgresql://postgres:change-me@db/postgres"]
    depends_on: { api: service_healthy }
    job: { schedule: "0 3 * * *", timezone: Europe/Berlin, retries: 2, timeout: 10m }

  - name: db
    image: postgres:17
    process:
      env: ["POSTGRES_PASSWORD=change-me"]
    volumes: ["data:/var/lib/postgresql/data"]
    health_check: { command: [pg_isready, -h, 127.0.0.1, -U, postgres], start_period: 5m }
    stop_grace_period: 1m
