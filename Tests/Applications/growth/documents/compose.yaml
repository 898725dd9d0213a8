# An upload is listed once the worker has read it and saved its text in PostgreSQL.
x-app: &app
  image: debian:12-slim
  init: true
  working_dir: /app
  environment:
    DATABASE_URL: postgres://postgres:secret://db_password@db/postgres
  volumes: ["./app.py:/app/app.py:ro", "uploads:/uploads"]
  depends_on:
    migrate: {condition: service_completed_successfully}
services:
  web:
    <<: *app
    command: gunicorn --bind 0.0.0.0:8000 app:app
    x-ports: ["${SITE}:8000/http"]
  worker:
    <<: *app
    command: python3 app.py
  migrate:
    image: postgres:17
    command: psql -h db -c "CREATE TABLE IF NOT EXISTS documents (file text, content text)"
    environment:
      PGPASSWORD: secret://db_password
    depends_on:
      db: {condition: service_healthy}
  db:
    image: postgres:17
    environment:
      POSTGRES_PASSWORD: secret://db_password
    ports: ["${PORT}:5432"]
    volumes: ["data:/var/lib/postgresql/data"]
    healthcheck: {test: pg_isready -h 127.0.0.1 -U postgres, interval: 10s, start_period: 5m}
volumes:
  data:
  uploads:
secrets:
  db_password: {x-generate: true}
