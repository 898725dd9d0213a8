#!/bin/sh
# Replaces the A and AAAA records of DNS_NAME in one atomic update (RFC 2136).
set -eu
name=${DNS_NAME%.}.
ttl=60
# Without this check, a run outside of Stellar would delete all records.
[ -n "$STELLAR_PUBLIC_IPV4$STELLAR_PUBLIC_IPV6" ]

{
    echo "server $DNS_SERVER"
    echo "zone $DNS_ZONE"
    echo "update delete $name A"
    echo "update delete $name AAAA"
    for address in $STELLAR_PUBLIC_IPV4; do echo "update add $name $ttl A $address"; done
    for address in $STELLAR_PUBLIC_IPV6; do echo "update add $name $ttl AAAA $address"; done
    echo send
} | knsupdate -v -t 5 -r 0 -k /run/secrets/tsig_key

echo "$DNS_NAME points to $STELLAR_PUBLIC_IPV4 $STELLAR_PUBLIC_IPV6"
