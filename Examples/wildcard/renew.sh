#!/bin/sh
# renew.sh LEGO-OPTION...: orders a certificate for *.DOMAIN if one is due, and uploads it to the cluster.
set -eu
files=/data/certificates/_.$DOMAIN

if [ -e "$files.crt" ]; then
    set -- "$@" renew --days "$RENEW_DAYS" --no-random-sleep
else
    set -- "$@" run
fi
lego --accept-tos --path /data --email "$EMAIL" --domains "*.$DOMAIN" "$@"

# Upload on every run, in case the upload after the last renewal failed.
sctl proxy add-cert "*.$DOMAIN" "$files.crt" "$files.key"
