#!/usr/bin/env bash
# The step of action.yml, which sets its variables. sctl stays installed for the job's later steps, but the login does not stay.
set -euo pipefail
fail() { echo "$1" >&2; exit 2; }
[ -n "$LOGIN" ] || fail "The input 'login' is empty. Check the secret's name; pull requests from forks get no secrets."
[ -n "$PUBLIC_KEY" ] || fail "Set the input 'public-key' to the content of the release's signing-key.pub, so that a changed download cannot steal the login."
[ -n "$PULL" ] || fail "Set the input 'pull' to the services whose tags this pipeline pushes, such as 'web,worker', or to 'all' or 'none'."
[ "$PULL" = none ] || ARGUMENTS="--pull=${PULL// /} $ARGUMENTS"
login=$LOGIN
unset LOGIN

source=$(dirname "$0")/..
version=$(sed -n 's/.*static let current = "\(.*\)"/\1/p' "$source/Sources/Internal/Shared/StellarAPI/StellarVersion.swift")
url=${RELEASE:-$REPOSITORY/releases/download/v$version}
export STELLAR_PREFIX=$RUNNER_TEMP/stellar
export PATH=$STELLAR_PREFIX/bin:$PATH
sed "s|@URL@|${url%/}|; s|@KEY@|$(cut -d' ' -f1,2 <<< "$PUBLIC_KEY" | head -n 1)|; s|@VERSION@|$version|" "$source/Packaging/install.sh" | sh
echo "$STELLAR_PREFIX/bin" >> "$GITHUB_PATH"

sctl login - <<< "$login"
trap 'sctl context rm' EXIT
set -f
# shellcheck disable=SC2086 # The arguments are separate words.
sctl deploy $ARGUMENTS
