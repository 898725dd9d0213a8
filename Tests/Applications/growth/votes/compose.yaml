# A vote is listed once the worker has taken it from the queue.
services:
  web:
    image: redis
    command: httpd -f -p 0.0.0.0:80 -h /srv
    init: true
    volumes: ["./index.cgi:/srv/cgi-bin/index.cgi:ro"]
    depends_on: [db]
    environment: {INBOX: queue}
    x-ports: ["${SITE}:80/http"]
  worker:
    image: redis
    command: [sh, -c, "while :; do redis-cli -e -h db blmove queue entries left right 30 || sleep 1; done"]
    init: true
    depends_on: [db]
  db:
    image: redis
    command: redis-server --appendonly yes --appendfsync always
    volumes: ["data:/data"]
    ports: ["0.0.0.0:${PORT}:6379"]
x-jobs:
  count:
    image: redis
    command: redis-cli -h db llen entries
    triggers: {schedule: "0 3 * * *"}
volumes:
  data:
