FROM debian:12-slim
RUN apt-get update \
    && apt-get install -y --no-install-recommends gunicorn python3-flask python3-psycopg2 \
    && rm -rf /var/lib/apt/lists/*
WORKDIR /app
COPY . .
ENV PYTHONUNBUFFERED=1
USER nobody
CMD ["gunicorn", "api:app"]
