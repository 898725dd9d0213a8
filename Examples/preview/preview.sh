#!/bin/sh
# preview.sh up|down NUMBER: deploys the preview of a pull request, or removes it with its data. Both are safe to repeat.
set -eu
usage() { echo "usage: preview.sh up|down NUMBER" >&2; exit 2; }
case ${2-} in '' | *[!0-9]*) usage ;; esac
app=shop-pr-$2

case $1 in
    up) sctl deploy --project-name "$app" --yes ;;
    down)
        apps=$(sctl ls --output name)
        if echo "$apps" | grep -qx "$app"; then sctl rm "$app"; fi
        for kind in volumes secrets; do
            names=$(sctl "$kind" list --all-apps --output name)
            for name in $(echo "$names" | grep "^$app\." | sort -u); do sctl "$kind" rm "$name"; done
        done
        ;;
    *) usage ;;
esac
