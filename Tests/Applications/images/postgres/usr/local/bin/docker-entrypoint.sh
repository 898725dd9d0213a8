#!/bin/sh -e
# The official image also does this at each start.
[ "$1" != postgres ] || chmod 700 "$PGDATA" || true
if [ "$1" = postgres ] && [ ! -s "$PGDATA/PG_VERSION" ]; then
    [ -z "$POSTGRES_PASSWORD_FILE" ] || POSTGRES_PASSWORD=$(cat "$POSTGRES_PASSWORD_FILE")
    echo "${POSTGRES_PASSWORD:?}" > /tmp/password
    initdb --auth trust --pwfile /tmp/password
    echo 'host all all all scram-sha-256' >> "$PGDATA/pg_hba.conf"
    printf "listen_addresses = '*'\njit = off\n" >> "$PGDATA/postgresql.conf"
fi
exec "$@"
