#!/usr/bin/env bash
# fetch-s3.sh: installs rclone, which is the tests' S3 server, and a recent restic in .build/s3.
#
# Debian's rclone has no S3 server, so both come from conda-forge. This needs micromamba.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
cd "$(dirname "$0")/../.."

if [ -x .build/s3/bin/rclone ] && [ -x .build/s3/bin/restic ]; then exit 0; fi
command -v micromamba > /dev/null || { echo "fetch-s3: micromamba is not installed" >&2; exit 1; }
create() {
    rm -rf .build/s3
    micromamba create --yes --prefix "$PWD/.build/s3" --override-channels --channel conda-forge 'rclone>=1.68' 'restic>=0.17'
}
quietly retry create
