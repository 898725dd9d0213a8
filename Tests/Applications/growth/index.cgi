#!/bin/sh
# Appends a POST's body to the Redis list $INBOX, and returns the client's address and the list "entries".
fail() { exec printf 'Status: 500\n\n'; }
[ "$REQUEST_METHOD" != POST ] || redis-cli -e -h db rpush "${INBOX:-entries}" "$(head -c "$CONTENT_LENGTH")" > /dev/null || fail
entries=$(redis-cli -e -h db lrange entries 0 -1) || fail
printf '\npeer=%s\nforwarded=%s\n%s\n' "$REMOTE_ADDR" "$HTTP_X_FORWARDED_FOR" "$entries"
