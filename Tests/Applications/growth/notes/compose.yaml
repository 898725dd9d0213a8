# Three tiers, with nginx in front.
services:
  web:
    image: nginx
    ports: ["127.0.0.1:${PORT}:80"]
    x-ports: ["${SITE}:80/http"]
    volumes: ["./nginx.conf:/etc/nginx/nginx.conf:ro"]
    depends_on: [api]
  api:
    image: redis
    command: httpd -f -p 0.0.0.0:80 -h /srv
    init: true
    volumes: ["./index.cgi:/srv/cgi-bin/index.cgi:ro"]
    depends_on: [db]
  db:
    image: redis
    command: redis-server --appendonly yes --appendfsync always
    volumes: ["data:/data"]
volumes:
  data:
