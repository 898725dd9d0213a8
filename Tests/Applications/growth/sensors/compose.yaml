# Like a home automation server, this one publishes a port that is meant for the LAN.
services:
  web:
    image: redis
    command: httpd -f -p 0.0.0.0:80 -h /srv
    init: true
    volumes: ["./index.cgi:/srv/cgi-bin/index.cgi:ro"]
    depends_on: [db]
    ports: ["${PORT}:80"]
    x-ports: ["${SITE}:80/http"]
  db:
    image: redis
    command: redis-server --appendonly yes --appendfsync always
    volumes: ["data:/data"]
volumes:
  data:
