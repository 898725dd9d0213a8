FROM debian:12-slim
RUN apt-get update \
    && apt-get install -y --no-install-recommends ca-certificates libnghttp2-14 libssl3 libyaml-0-2 \
    && rm -rf /var/lib/apt/lists/*
# Debian's own lego package lacks many DNS providers, including Cloudflare.
COPY --from=docker.io/goacme/lego:v4.27.0 /lego /usr/local/bin/
COPY sctl /usr/local/bin/
