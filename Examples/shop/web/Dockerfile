FROM debian:12-slim
RUN apt-get update \
    && apt-get install -y --no-install-recommends nginx \
    && rm -rf /var/lib/apt/lists/*
COPY nginx.conf /etc/nginx/
COPY index.html /srv/
USER nobody
# On SIGQUIT, nginx finishes its open requests before it exits.
STOPSIGNAL SIGQUIT
CMD ["nginx"]
