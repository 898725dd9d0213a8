x-app: &app
  image: ${REGISTRY:?set REGISTRY in .env}/shop/app:${TAG}
  env_file: app.env
  secrets:
    - db_password
  restart: unless-stopped
  depends_on:
    migrate:
      condition: service_completed_successfully

services:
  web:
    image: ${REGISTRY}/shop/web:${TAG}
    restart: unless-stopped
    ports:
      - "${PORT:-8000}:8080"
    volumes:
      - ./web/nginx.conf:/etc/nginx/nginx.conf:ro
    depends_on:
      - api

  api:
    <<: *app
    deploy:
      replicas: 2

  worker:
    <<: *app
    command: python3 worker.py

  migrate:
    <<: *app
    command: python3 migrate.py
    restart: "no"
    depends_on:
      shop_db:
        condition: service_healthy

  report:
    <<: *app
    command: python3 report.py
    restart: "no"
    profiles: [tools]

  shop_db:
    image: postgres:17
    restart: unless-stopped
    environment:
      POSTGRES_PASSWORD_FILE: /run/secrets/db_password
    secrets:
      - db_password
    volumes:
      - db_data:/var/lib/postgresql/data
    healthcheck:
      test: ["CMD-SHELL", "pg_isready -h 127.0.0.1 -U postgres"]
      interval: 5s
      start_period: 5m

volumes:
  db_data:

secrets:
  db_password:
    file: ./db_password.txt
