#!/usr/bin/env bash
# test-client.sh SCTL...: checks the parts of sctl that need no cluster. It is for platforms on which the test suite does not
# run. SCTL is the command that starts sctl, such as bin/sctl.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
export HOME=$work/home XDG_CONFIG_HOME=$work/home
failures=0
cat > "$work/compose.yaml" << 'END'
name: hello
services:
  web: {image: "nginx:${TAG}", x-ports: ["hello.example.com:80/https"], volumes: ["./site:/srv:ro"]}
END
echo TAG=from-env-file > "$work/.env"
mkdir "$work/site"
echo hello > "$work/site/index.html"

check "prints its version" has 'sctl version' "$@" --version
check "prints its help" has 'cluster' "$@" --help
check "converts a compose project" has nginx:from-env-file "$@" convert -f "$work/compose.yaml"
check "reports a cluster that does not respond" refused 127.0.0.1:1 "$@" --addr 127.0.0.1:1 ls
check "runs ssh" refused 'cannot connect to root@127.0.0.1' "$@" cluster init root@127.0.0.1:1
[ $failures = 0 ]
