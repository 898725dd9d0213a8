# The format sample of two nodes, each of which is a site. See lib.sh.
# shellcheck shell=bash
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

sites=(berlin paris)

record() {
    set_up_backups
    project till "$migration"
    mkdir projects/till/sites
    for index in 0 1; do
        sctl node label "node-$index" "site=${sites[index]}"
        touch "projects/till/sites/${sites[index]}.env"
    done
    deploy till 1 --sites
    for site in "${sites[@]}"; do add "till-$site" "$site"; done
    deploy till 2 --sites --output json | jq -er .deploy > deploy-id
    sctl backups run
    for site in "${sites[@]}"; do add "till-$site" late; done
    sctl backups restore till-paris --yes
}

# Each site's data must be on its own node.
is_at_its_site() {
    for index in 0 1; do
        sctl volumes list "till-${sites[index]}" --output json | jq -e --arg node "node-$index" '[.items[].node] == [$node]'
    done
}

use() {
    eventually holds till-berlin '2 step1 berlin step2 late'
    eventually holds till-paris '2 step1 paris step2'
    sctl backups restore till-paris --undo --yes
    holds till-paris '2 step1 paris step2 late'
    sctl backups restore till-berlin --yes
    holds till-berlin '2 step1 berlin step2'
    sctl backups restore till-berlin --undo --yes

    deploy till 2 --sites
    for site in "${sites[@]}"; do holds "till-$site" "2 step1 $site step2 late"; done
    is_at_its_site

    sctl rollback --sites --project-name till "$(< deploy-id)" --yes
    for site in "${sites[@]}"; do
        prints 1 "till-$site.web" /version
        has "step1 $site step2 late" sctl exec "till-$site.web" -- xargs -a /data/rows
    done
}
