#!/usr/bin/env bash
# commit.sh: prints the commit of this checkout, with "-dirty" if tracked files were modified. Prints nothing outside a git
# checkout. To build from a source archive, set STELLAR_COMMIT to the commit.
set -euo pipefail
source "$(dirname "$0")/../lib.sh"
help_if_requested "$@"
[ -z "${STELLAR_COMMIT:-}" ] || exec echo "$STELLAR_COMMIT"
cd "$(dirname "$0")/../.."
# Without this check, git would report the commit of a repository that merely contains the sources.
[ -e .git ] || exit 0
commit=$(git rev-parse --verify --quiet --short=12 HEAD 2> /dev/null) || exit 0
# --no-optional-locks: under sudo, git must not replace the user's index with one that root owns.
[ -z "$(git --no-optional-locks status --porcelain --untracked-files=no)" ] || commit+=-dirty
echo "$commit"
