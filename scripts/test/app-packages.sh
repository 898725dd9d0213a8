#!/usr/bin/env bash
# app-packages.sh DIRECTORY [NAME...]: unpacks each application into DIRECTORY/NAME, with its libraries and its files from
# Tests/Applications/images. app-image.sh and WordPressTests build images from them. The default names are wordpress and mariadb.
#
# Nothing is installed, and downloads are cached in .build/apps. MongoDB and PostgreSQL 17 need micromamba.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"

fail() { echo "app-packages: $*" >&2; exit 1; }

[ $# -ge 1 ] || fail "expected the directory to unpack into"
mkdir -p "$1"
target=$(realpath "$1")
cd "$(dirname "$0")/../.."
files=$PWD/Tests/Applications/images
mkdir -p .build/apps/packages
cd .build/apps/packages

# with_libraries PACKAGE...: lists the packages, and the libraries and parts of PHP, Erlang and Python that they need on an
# empty system. PostgreSQL works without LLVM, which is large.
with_libraries() {
    echo "$@"
    apt-get -o Dir::State::Status=/dev/null -o Dir::Cache::pkgcache= --simulate --no-install-recommends install "$@" |
        awk '$1 == "Inst" && $2 ~ /^(lib|zlib|php|erlang|python)/ && $2 !~ /perl|llvm|libz3/ {print $2}'
}

# unpack NAME PACKAGE...
unpack() {
    local root=$target/$1 file
    shift
    quietly retry apt-get download "$@" || fail "cannot download the packages; check the network, and run apt-get update"
    mkdir -p "$root"
    # Run in an empty directory, because --print-uris omits files that are already downloaded.
    for file in $(cd "$root" && apt-get download --print-uris "$@" | cut -d ' ' -f 2); do
        dpkg-deb --extract "$file" "$root"
    done
    rm -rf "$root"/usr/share/{doc,locale,man}
}

# Later versions of the package have no shell.
unpack_mongo() {
    local file
    [ -x mongo/bin/mongo ] || quietly retry micromamba create -y -p "$PWD/mongo" -c conda-forge 'mongodb<6' ||
        fail "cannot get MongoDB from conda-forge; check that micromamba is installed"
    unpack mongo libc6
    install -D -t "$target/mongo/usr/bin" mongo/bin/mongo{,d}
    for file in $(ldd mongo/bin/mongo{,d} | grep -o 'mongo/bin/\.\./lib/[^ ]*' | sort -u); do
        install -D -t "$target/mongo/usr/lib" "$file"
    done
}

# unpack_postgres NAME [PACKAGE...]
unpack_postgres() {
    unpack "$1" $(with_libraries postgresql-15 postgresql-client-15 "${@:2}") libc-bin tzdata
    rm -r "$target/$1"/usr/lib/postgresql/15/lib/{bitcode,llvmjit*}
}

# Debian 12 has only version 15. These binaries work only at the path where they were installed.
unpack_postgres_17() {
    local root=$target/postgres-17 prefix=$PWD/postgres-17
    [ -x "$prefix/bin/postgres" ] || quietly retry micromamba create -y -p "$prefix" -c conda-forge postgresql=17 ||
        fail "cannot get PostgreSQL from conda-forge; check that micromamba is installed"
    unpack postgres-17 libc6 libc-bin
    mkdir -p "$root$prefix"
    cp -a "$prefix"/{bin,lib,share} "$root$prefix"
    ln -s "$prefix" "$root/usr/lib/postgresql"
    cp -r "$files/postgres/." "$root"
}

shift
[ $# -gt 0 ] || set -- wordpress mariadb
for name in "$@"; do
    case $name in
        wordpress)
            unpack wordpress $(with_libraries apache2-bin libapache2-mod-php php-mysql) \
                tzdata wordpress $(apt-cache depends wordpress | grep -om 1 'wordpress-theme-.*')
            ln -srf "$target"/wordpress/usr/lib/apache2/modules/libphp{?*,}.so
            ;;
        mariadb) unpack mariadb $(with_libraries mariadb-server-core mariadb-client-core) ;;
        etcd) unpack etcd etcd-server etcd-client libc6 ;;
        rabbitmq) unpack rabbitmq $(with_libraries rabbitmq-server) libc-bin ;;
        mongo) unpack_mongo ;;
        postgres) unpack_postgres postgres ;;
        postgres-17) unpack_postgres_17 ;;
        patroni) unpack_postgres patroni etcd-client etcd-server patroni python3-etcd ;;
        debian) unpack debian $(with_libraries gunicorn python3-flask python3-psycopg2) ;;
        prometheus) unpack prometheus prometheus libc6 ;;
        node-exporter) unpack node-exporter prometheus-node-exporter libc6 ;;
        *) fail "unknown application '$name'" ;;
    esac
    [ ! -d "$files/$name" ] || cp -r --remove-destination "$files/$name" "$target"
done
