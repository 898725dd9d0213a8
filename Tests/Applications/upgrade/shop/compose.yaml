# This file must stay valid for the previous release.
name: shop

x-app: &app
  build: .
  restart: always
  secrets: [{source: password, mode: 0400}]
  depends_on:
    db: {condition: service_healthy}

services:
  web:
    <<: *app
    environment: {VERSION: one}
    deploy: {replicas: 3}
    x-ports: ["orders.example.com:8000/https"]

  files:
    <<: *app
    volumes: ["uploads:/uploads"]
    ports: ["8080:8000"]
    x-ports: ["uploads.example.com:8000/https"]

  worker:
    <<: *app
    command: [python3, app.py]
    stop_signal: SIGINT

  db:
    image: postgres:17
    environment: {POSTGRES_PASSWORD: "secret://password"}
    volumes: ["data:/var/lib/postgresql/data"]
    healthcheck: {test: pg_isready -h 127.0.0.1 -U postgres, interval: 5s}
    x-stellar:
      standby: {copies: 1, every: 5m}
      backup:
        dump: pg_dump -U postgres --clean --if-exists postgres
        restore: psql -U postgres -v ON_ERROR_STOP=1 postgres

volumes: {data: {}, uploads: {}}

secrets:
  password: {x-generate: true}
