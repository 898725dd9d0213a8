services:
  web:
    image: nginx
    environment:
      REVISION: ${REVISION}
    ports: ["8070:80"]
    volumes: ["/srv/media:/usr/share/nginx/html:ro"]
  worker:
    image: redis
    volumes: ["/srv/media/new:/new"]
