# The format sample of one node, with an app in each state that a release stores. See lib.sh.
# shellcheck shell=bash
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

# An environment, and an operator's scale, stop and secret.
record_overrides() {
    project shop
    printf '  %s: *service\n' worker mailer >> projects/shop/compose.yaml
    touch projects/shop/.env.staging
    deploy shop 1 --environment staging
    add shop-staging test
    deploy shop 1
    add shop one
    deploy shop 2
    add shop two
    sctl scale shop.worker 2
    sctl stop shop.mailer
    printf changed | sctl secrets set shop.password
}

# has_overrides VERSION: two workers run that version, the mailer does not run, and the secret has its changed value.
has_overrides() {
    local replica versions=()
    for replica in $(sctl ps shop.worker --quiet); do versions+=("$(sctl exec "$replica" -- cat /version)"); done
    [ "${versions[*]}" = "$1 $1" ] && prints changed shop.web /run/secrets/password && refused '' sctl exec shop.mailer -- cat /version
}

use_overrides() {
    eventually holds shop '2 one two'
    eventually has_overrides 2
    deploy shop 3
    holds shop '3 one two'
    has_overrides 3
    sctl rollback shop --yes
    holds shop '2 one two'
    has_overrides 2
    eventually holds shop-staging '1 test'
    deploy shop 2 --environment staging
    holds shop-staging '2 test'
}

# A deploy that has stopped, with the backup from before it.
record_stopped_deploy() {
    project stuck
    echo '  worker: {<<: *service, depends_on: [web], command: [sh, -c, "grep 1 /version && exec sleep 1000000"]}' \
        >> projects/stuck/compose.yaml
    deploy stuck 1
    add stuck one
    refused '' deploy stuck 2
    add stuck two
    holds stuck '2 one two'
    sctl ls --output json | jq -e '.items[] | select(.name == "stuck") | .. | select(. == "stopped")'
}

use_stopped_deploy() {
    eventually holds stuck '2 one two'
    eventually prints 1 stuck.worker /version
    sctl rollback stuck --with-data --yes
    holds stuck '1 one'
    prints 1 stuck.worker /version
}

# A volume and a generated secret in the trash.
record_trash() {
    project gone
    deploy gone 1
    add gone one
    sctl exec gone.web -- cp /run/secrets/password /data/password
    sctl rm gone --volumes --yes
}

use_trash() {
    sctl volumes undelete gone.data
    deploy gone 1
    holds gone '1 one'
    sctl exec gone.web -- cmp /run/secrets/password /data/password
}

# A restore that can be undone.
record_restore() {
    project notes
    deploy notes 1
    add notes one
    sctl backups run notes
    deploy notes 2 --no-backup
    add notes two
    sctl backups restore notes --yes
    has 'before restore' sctl backups list
}

use_restore() {
    eventually holds notes '1 one'
    sctl backups restore notes --undo --yes
    holds notes '2 one two'
    sctl backups restore notes --yes
    holds notes '1 one'
    sctl backups restore notes --undo --yes
    holds notes '2 one two'
}

# A volume that has had its migrations, and one that went back to older data while its service was stopped.
record_migrations() {
    for app in ledger behind; do
        project $app "$migration"
        deploy $app 1
        add $app one
    done
    sctl backups run behind
    for app in ledger behind; do deploy $app 2 --no-backup; done
    sctl stop behind --yes
    sctl backups restore behind.data --yes
    sctl start behind
    holds behind '2 step1 one'
}

use_migrations() {
    eventually holds ledger '2 step1 one step2'
    deploy ledger 2
    holds ledger '2 step1 one step2'
    deploy ledger 3
    holds ledger '3 step1 one step2 step3'

    eventually holds behind '2 step1 one'
    for _ in 1 2; do
        deploy behind 2
        holds behind '2 step1 one step2'
    done
}

# A writable host directory.
record_host_directory() {
    mkdir media
    MOUNT=/srv/media:/media project photos
    deploy photos 1
    add photos one
    sctl exec photos.web -- sh -c 'echo cat > /media/picture'
}

use_host_directory() {
    eventually prints '1 one cat' photos.web /version /data/rows /media/picture
    add photos two
    sctl exec photos.web -- sh -c 'echo dog >> /media/picture'
    sctl backups restore photos --yes
    prints '1 one cat dog' photos.web /version /data/rows /media/picture
}

parts=(overrides stopped_deploy trash restore migrations host_directory)

record() {
    set_up_backups
    for part in "${parts[@]}"; do "record_$part"; done
    sctl backups run
}

use() {
    for part in "${parts[@]}"; do "use_$part"; done
    sctl backups run
    sctl backups verify
}
