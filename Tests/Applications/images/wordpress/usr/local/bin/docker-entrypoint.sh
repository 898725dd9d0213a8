#!/bin/sh -e
if [ ! -e index.php ]; then
    cp -a /usr/share/wordpress/* .
    echo "define('SECRET_KEY', '$(head -c 32 /dev/urandom | base64)');" > /tmp/key
    sed -i '1r /tmp/key' wp-config.php
    chown -Rh www-data:www-data .
fi
rm -f /run/apache2.pid
exec "$@"
