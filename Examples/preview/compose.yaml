# A stand-in for your app, which preview.sh deploys once for each pull request. See README.md.
services:
  web:
    image: busybox
    command: sh -c "echo ${COMPOSE_PROJECT_NAME} > /data/index.html; exec httpd -f -p 8080 -h /data"
    init: true
    x-ports: ["${COMPOSE_PROJECT_NAME}.${PREVIEW_DOMAIN:?such as preview.example.com}:8080/https"]
    volumes: ["data:/data"]
    secrets: [session_key]

volumes:
  data:

secrets:
  session_key: {x-generate: true}
