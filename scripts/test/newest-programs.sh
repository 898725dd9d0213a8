#!/usr/bin/env bash
# newest-programs.sh DIRECTORY: unpacks Caddy, containerd, the CNI plugins, Docker, Compose and Pebble from Debian testing into DIRECTORY.
#
# Nothing is installed, and the machine's apt configuration stays as it is. The packages come from the Debian mirror that apt
# already uses, and are cached in .build/newest. To run tests with them:
#
#     STELLAR_NEWEST=DIRECTORY PATH=DIRECTORY/usr/bin:$PATH scripts/test/test.py only ProxyTests
#
# If STELLAR_CADDY_PINS names a file such as Packaging/caddy.pins, that Caddy replaces Debian's.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"

fail() { echo "newest-programs: $*" >&2; exit 1; }

[ $# = 1 ] || fail "expected one argument, the directory to unpack into"
mkdir -p "$1"
target=$(realpath "$1")
cd "$(dirname "$0")/../.."
checkout=$PWD
cache=$PWD/.build/newest
packages=(
    caddy containerd containernetworking-plugins docker-buildx docker-cli docker-compose docker.io pebble
    golang-github-compose-spec-compose-go-dev
)

command -v apt-get > /dev/null || fail "cannot download the packages: this machine has no apt-get"
mirror=$(debian_mirror) || fail "cannot download the packages: apt's sources have no Debian mirror"

mkdir -p "$cache"/{lists/partial,archives/partial,empty,packages}
: > "$cache/status"
echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror testing main" > "$cache/sources.list"
cat > "$cache/apt.conf" << END
Dir::Etc::SourceList "$cache/sources.list";
Dir::Etc::SourceParts "$cache/empty";
Dir::State::Lists "$cache/lists";
Dir::State::Status "$cache/status";
Dir::Cache "$cache";
Acquire::Languages "none";
Acquire::http::Timeout "20";
#clear APT::Update::Post-Invoke;
#clear APT::Update::Post-Invoke-Success;
#clear APT::Default-Release;
END
apt=(apt-get -c "$cache/apt.conf")

quietly retry "${apt[@]}" update --error-on=any || fail "cannot read Debian's testing suite from $mirror; check the network"
# Run in an empty directory, because --print-uris omits files that are already downloaded.
files=$(cd "$cache/empty" && "${apt[@]}" download --print-uris "${packages[@]}" | cut -d ' ' -f 2) ||
    fail "Debian's testing suite does not have all of: ${packages[*]}"
cd "$cache/packages"
quietly retry "${apt[@]}" download "${packages[@]}" || fail "cannot download ${packages[*]} from $mirror; check the network"
for file in *.deb; do
    if grep -qxF "$file" <<< "$files"; then dpkg-deb --extract "$file" "$target"; else rm "$file"; fi
done
# Pebble's options have changed, so keep it out of PATH. Only the test of early renewal needs this version.
mv "$target"/usr/bin/pebble* "$target/usr/libexec"
if [ -n "${STELLAR_CADDY_PINS:-}" ]; then
    (cd "$checkout" && scripts/build/fetch-caddy.sh "$STELLAR_CADDY_PINS" "$(dpkg --print-architecture)" "$target/usr/bin")
fi

# check PACKAGE OLDEST COMMAND...: checks that the package is at least version OLDEST (as documented), and that COMMAND runs.
check() {
    local version
    version=$(dpkg-deb --field "$1"_*.deb Version)
    dpkg --compare-versions "$version" ge "$2" || fail "$1 is at version $version in Debian's testing suite; expected $2 or later"
    quietly "${@:3}" || fail "$1 $version does not run on this machine"
    echo "$1 $version"
}
check caddy 2.11 "$target/usr/bin/caddy" version
check containerd 2.1 "$target/usr/bin/containerd" --version
check containernetworking-plugins 1.9 env CNI_COMMAND=VERSION "$target/usr/lib/cni/bridge" < /dev/null
check docker-compose 2.30 "$target/usr/bin/docker-compose" version
check pebble 2.10 "$target/usr/libexec/pebble" -version
check docker.io 28 "$target/usr/sbin/dockerd" --version
