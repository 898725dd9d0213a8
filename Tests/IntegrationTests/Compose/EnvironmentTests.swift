import StellarTestKit
import Testing

/// Development settings and stale checkouts stay out of production. Each check reads what the app serves.
@Suite(.tags(.full), .requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(10)))
struct EnvironmentTests {
    /// `refused TEXT ARGUMENT...` expects sctl to fail with that text, and `serves PORT TEXT` expects that page.
    private static let functions = #"""
        exec 2>&1
        export GIT_AUTHOR_NAME=Ann GIT_AUTHOR_EMAIL=a@test GIT_COMMITTER_NAME=Ann GIT_COMMITTER_EMAIL=a@test
        refused() { text=$1; shift; if sctl "$@" >~/out 2>&1; then cat ~/out; exit 1; fi; cat ~/out; grep -qF -e "$text" ~/out; }
        serves() { page=$(curl -fsS -m 10 localhost:$1); echo "$1: $page"; test "$page" = "$2"; }
        release() { sed -i "s/CODE: .*/CODE: $1/" compose.yaml; git commit -qam "Release $1"; }

        """#

    /// A repository with a development override, whose `.env` files Git ignores.
    private static func withProject(
        _ body: @escaping @Sendable (_ run: (String) async throws -> String) async throws -> Void
    ) async throws {
        try await StellarCluster.withBusybox { _, node, busybox in
            try await node.writeCompose(
                """
                name: site
                services:
                  web:
                    image: \(busybox)
                    command: sh -c 'cd /tmp; echo $$CODE $$KEY $$DEBUG >index.html; exec httpd -f'
                    env_file: .env
                    environment:
                      CODE: one
                    ports: ["${PORT:?}:80"]
                    stop_signal: KILL
                    x-stellar: {update: {min_healthy_time: 0s}}
                """
            )
            try await node.inProject(
                functions + #"""
                    echo 'services: {web: {environment: {DEBUG: debug}, ports: ["6379:6379"]}}' >compose.override.yaml
                    printf 'KEY=dev\nPORT=8080\n' >.env
                    echo '.env*' >.gitignore; git init -q; git add .; git commit -qm 'Release one'
                    """#
            )
            try await body { try await node.inProject(functions + $0) }
        }
    }

    @Test func theOverrideAndAPublicDatabaseNeedConsentOnce() async throws {
        try await Self.withProject { run in
            let daily = try await run(
                #"""
                refused 'sctl deploy -f compose.yaml -f compose.override.yaml' deploy --yes
                refused '--allow public-database' deploy --yes -f compose.yaml -f compose.override.yaml
                test -z "$(sctl ls -o name)"
                sctl deploy -f compose.yaml; serves 8080 'one dev'
                (export COMPOSE_FILE=compose.yaml:compose.override.yaml; refused 'To deploy it too' deploy)
                mkdir inner; cd inner; sctl deploy; serves 8080 'one dev'; cd ..
                sctl deploy -f compose.yaml -f compose.override.yaml --allow public-database; serves 8080 'one dev debug'
                release two; echo DAILY; sctl deploy; echo END; serves 8080 'two dev debug'
                mv compose.override.yaml ~
                refused 'compose.override.yaml, which this checkout lacks' deploy
                refused 'compose.override.yaml, which this checkout lacks' run web true
                sctl ps; sctl logs web
                sctl history | grep -F 'Release two (Ann)'
                """#
            ).split(separator: "\n").drop { $0 != "DAILY" }.dropFirst().prefix { $0 != "END" }
            #expect(
                daily.count <= 7 && daily.contains("  Variables: CODE") && daily.contains("  web: running on node-0"),
                "\(daily)"
            )
        }
    }

    @Test func aStaleCheckoutOrAnotherEnvFileChangesNothing() async throws {
        try await Self.withProject { run in
            _ = try await run(
                #"""
                git clone -q . ~/colleague; cp .env ~/colleague
                release two; sctl deploy -f compose.yaml
                cd ~/colleague
                refused '--allow older-commit' deploy
                git fetch -q; refused 'would lose a commit' deploy
                git pull -q; printf 'KEY=mine\nPORT=8080\nDEBUG=debug\n' >.env
                refused 'would change DEBUG, KEY' deploy
                echo PORT=8080 >.env; refused 'would change KEY' deploy
                serves 8080 'two dev'
                cp ~/site/.env .; release three; sctl deploy; serves 8080 'three dev'
                # The same checkout may change its values, and a shallow one cannot compare its commits.
                sed -i s/dev/new/ .env; sctl deploy; serves 8080 'three new'
                release four; git clone -q --depth 1 file://$PWD ~/ci; cp .env ~/ci; cd ~/ci
                sctl deploy >~/out 2>&1; grep -F 'Git cannot tell' ~/out; serves 8080 'four new'
                cd ~/site; refused '--allow older-commit,variables' deploy
                sctl deploy --allow older-commit,variables; serves 8080 'two dev'
                """#
            )
        }
    }

    @Test func environmentsStayApart() async throws {
        try await Self.withProject { run in
            _ = try await run(
                #"""
                printf 'KEY=staging\nPORT=8081\n' >.env.staging; printf 'KEY=production\nPORT=8080\n' >.env.production
                refused 'Use one of: production, staging' deploy --yes --environment stagign
                refused '--allow new-app' deploy --environment staging
                refused 'with your development settings' deploy -f compose.yaml
                sctl deploy --yes --environment staging; sctl --environment production deploy --yes
                serves 8081 'one staging'; serves 8080 'one production'
                release two; sctl deploy; serves 8080 'two production'; serves 8081 'one staging'
                test $(sctl run --environment staging web sh -c 'echo $KEY') = staging
                refused 'selects the app site-staging' secrets set site.key --generate --environment staging
                refused 'never reads .env' deploy --env-file .env
                echo 'services: {web: {volumes: [".:/app:ro"]}}' >compose.staging.yaml
                refused 'would upload .env' deploy --environment staging
                refused 'takes no --environment' images rm web --environment staging
                refused 'environment staging' deploy --yes -p site-staging --environment production

                mkdir ~/files; echo "services: {web: {volumes: [$HOME/files:/data]}}" | tee compose.staging.yaml >compose.production.yaml
                sctl deploy --allow privileges
                refused 'where site keeps its data' deploy --allow privileges --environment staging
                rm compose.staging.yaml .env.staging
                refused 'Otherwise copy compose.staging.yaml or .env.staging' deploy -f compose.yaml --environment staging
                sctl rm --yes --environment staging; serves 8080 'two production'
                """#
            )
        }
    }

    @Test func anImageWithoutARecordIsPromotedOnlyIfItsBuildHasNoSettings() async throws {
        try await Self.withProject { run in
            _ = try await run(
                #"""
                printf 'KEY=staging\nPORT=8081\n' >.env.staging; printf 'KEY=production\nPORT=8080\n' >.env.production
                sctl deploy --yes --environment staging
                promote='deploy --yes --environment production --promote staging'
                build() { sed -i "/^    build:/d; s/^  web:/&\n    build: {context: ., $1}/" compose.yaml; }
                echo 'FROM scratch' >Dockerfile; build 'args: [KEY, SAME=1]'
                refused 'staging has no record of the settings that it was built with: args.KEY, args.SAME.' $promote
                refused 'args.KEY, args.SAME.' $promote --dry-run
                build 'labels: [a]'; echo 'services: {web: {build: {target: live}}}' >compose.production.yaml
                refused 'built with: target.' $promote
                test "$(sctl ls -o name)" = site-staging
                rm compose.production.yaml .env.staging; sctl $promote; serves 8080 'one production'
                """#
            )
        }
    }

    @Test(.tags(.checksData)) func volumesAndSecretsGoToTheTrashAndComeBackTogether() async throws {
        try await StellarCluster.withBusybox { _, node, busybox in
            try await node.writeCompose(
                """
                services:
                  db:
                    image: \(busybox)
                    command: sh -c 'cp -n /run/secrets/key /a; cp -n /run/secrets/key /b; exec sleep 1d'
                    stop_signal: KILL
                    volumes: [a:/a, b:/b]
                    secrets: [key]
                secrets: {key: {x-generate: true}}
                volumes: {a: {}, b: {}}
                """
            )
            try await node.inProject(
                Self.functions + #"""
                    keys() { sctl exec db -- sh -c 'cat /run/secrets/key /a/key /b/key'; }
                    sctl deploy; first=$(keys)
                    refused 'the volumes a, b, and the secret key' down -v
                    sctl rm --yes 2>&1 | grep -F 'Kept the volumes a, b, and the secret key'
                    sctl rm --yes --volumes
                    test -z "$(sctl secrets list -o name; sctl volumes list -o name)"
                    sctl volumes undelete site; sctl deploy; test "$(keys)" = "$first"
                    sctl down -v --yes; sctl deploy; test "$(keys)" != "$first"
                    # The older data keeps its own secret through a second removal.
                    sleep 2; sctl down -v --yes
                    for volume in a b; do
                        oldest=$(sctl volumes list --trash -o json site.$volume |
                            python3 -c 'import json, sys; print(min(json.load(sys.stdin)["items"], key=lambda i: i["trashed_at"])["item"])')
                        sctl volumes undelete site.$volume --item $oldest --yes
                    done
                    sctl deploy; test "$(keys)" = "$first"
                    """#
            )
        }
    }
}
