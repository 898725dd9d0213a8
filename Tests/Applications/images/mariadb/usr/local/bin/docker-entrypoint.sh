#!/bin/sh -e
case $1 in -*) set -- mariadbd "$@" ;; esac
[ "$1" = mariadbd ] || exec "$@"
if [ ! -d /var/lib/mysql/mysql ]; then
    [ -n "$MARIADB_ROOT_PASSWORD$MARIADB_RANDOM_ROOT_PASSWORD" ] || { echo 'No root password is set'; exit 1; }
    chown mysql:mysql /var/lib/mysql
    mariadb-install-db --user=mysql --skip-test-db --force
    mariadbd --user=mysql --bootstrap << END
FLUSH PRIVILEGES;
CREATE DATABASE $MARIADB_DATABASE;
GRANT ALL ON $MARIADB_DATABASE.* TO '$MARIADB_USER'@'%' IDENTIFIED BY '$MARIADB_PASSWORD';
END
fi
exec "$@" --user=mysql
