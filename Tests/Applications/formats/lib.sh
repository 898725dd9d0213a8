# Functions for the format samples. FormatSample.swift runs `record` or `use` of a sample's script in /srv.
#
# `record` runs once, with a release. `use` runs with every later version, so it must hold for the samples of all releases.
# shellcheck shell=bash
set -euxo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/../../../scripts/lib.sh"

# project NAME [SETTING...]: starts the compose file of a project whose service `web` has a volume. Further lines can follow.
# The images sample:1 to sample:3 have only their version and links to the host's busybox, which keeps the samples small.
project() {
    mkdir -p "projects/$1"
    cat > "projects/$1/compose.yaml" << END
name: $1
x-service: &service
  image: sample:\${VERSION}
  command: [sleep, "1000000"]
  stop_signal: KILL
  volumes: ["/bin/busybox:/bin/busybox:ro"]
  x-stellar: {update: {min_healthy_time: 1s}}
volumes: {data: {}}
secrets: {password: {x-generate: true}}
services:
  web:
    <<: *service
    volumes: ["/bin/busybox:/bin/busybox:ro", "data:/data"${MOUNT:+, "$MOUNT"}]
    secrets: [password]
END
    printf '    %s\n' "${@:2}" >> "projects/$1/compose.yaml"
}

# A migration that adds its version to the rows, so that they show each run.
# shellcheck disable=SC2034 # The samples' scripts use it.
migration='pre_start: [{command: [sh, -c, "echo step$$(cat /version) >> /data/rows"]}]'

# deploy PROJECT VERSION [OPTION...]
deploy() { (cd "projects/$1" && VERSION=$2 sctl deploy --yes --allow privileges "${@:3}"); }

# add APP ROW
add() { sctl exec "$1.web" -- sh -c "echo $2 >> /data/rows"; }

# prints TEXT TARGET FILE...: the files in a replica must have exactly the words of TEXT.
prints() { diff <(echo "$1") <(sctl exec "$2" -- cat "${@:3}" | xargs); }

# holds APP TEXT: checks the version of the app's code, followed by its rows.
holds() { prints "$2" "$1.web" /version /data/rows; }

# The schedule keeps automatic backups out of the way.
set_up_backups() { STELLAR_BACKUP_PASSWORD=correct-horse-battery-staple sctl backups setup /srv/backups --schedule '0 0 29 2 *'; }
