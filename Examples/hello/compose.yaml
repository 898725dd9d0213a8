services:
  web:
    image: busybox
    command:
      - sh
      - -c
      - mkdir -p /tmp/www && echo "Hello from $$HOSTNAME" > /tmp/www/index.html && exec httpd -f -p 8080 -h /tmp/www
    stop_grace_period: 1s
    deploy:
      replicas: 2
    x-ports: ["hello.test:8080/https"]
