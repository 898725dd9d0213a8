#!/usr/bin/env bash
# wordpress-packages.sh DIRECTORY: unpacks Debian's WordPress, Apache and PHP into DIRECTORY/wordpress, and MariaDB into
# DIRECTORY/mariadb, each with its libraries. WordPressTests builds its images from them.
#
# Nothing is installed. The download is about 50 MB, and is cached in .build/wordpress. To run the test:
#
#     STELLAR_WORDPRESS=DIRECTORY swift test --filter WordPressTests
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"

fail() { echo "wordpress-packages: $*" >&2; exit 1; }

[ $# = 1 ] || fail "expected one argument, the directory to unpack into"
mkdir -p "$1"
target=$(realpath "$1")
cd "$(dirname "$0")/../.."
mkdir -p .build/wordpress
cd .build/wordpress

# with_libraries PACKAGE...: lists the packages, and the libraries and parts of PHP that they need on an empty system.
with_libraries() {
    echo "$@"
    apt-get -o Dir::State::Status=/dev/null -o Dir::Cache::pkgcache= --simulate --no-install-recommends install "$@" |
        awk '$1 == "Inst" && $2 ~ /^(lib|zlib|php)/ && $2 !~ /perl/ {print $2}'
}

# unpack NAME PACKAGE...
unpack() {
    local root=$target/$1 file
    shift
    quietly apt-get download "$@" || fail "cannot download the packages; check the network, and run apt-get update"
    mkdir -p "$root"
    # Run in an empty directory, because --print-uris omits files that are already downloaded.
    for file in $(cd "$root" && apt-get download --print-uris "$@" | cut -d ' ' -f 2); do
        dpkg-deb --extract "$file" "$root"
    done
    rm -rf "$root"/usr/share/{doc,locale,man}
}

unpack wordpress $(with_libraries apache2-bin libapache2-mod-php php-mysql) \
    tzdata wordpress $(apt-cache depends wordpress | grep -om 1 'wordpress-theme-.*')
ln -srf "$target"/wordpress/usr/lib/apache2/modules/libphp{?*,}.so
unpack mariadb $(with_libraries mariadb-server-core mariadb-client-core)
