# This file must stay valid for the previous release.
name: till

services:
  web:
    build: .
    command: [httpd, -f, -h, /www]
    pre_start: [{command: [sh, -c, "touch /data/orders; cat /version >> /data/migrations"]}]
    volumes: ["data:/data"]
    ports: ["8080:80"]
    stop_signal: KILL

volumes: {data: {}}
