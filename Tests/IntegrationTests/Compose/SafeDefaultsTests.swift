import StellarTestKit
import Testing

/// No default hides, splits or locks an app's data. Each check reads the data in the containers.
@Suite(
    .tags(.full, .checksData),
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox),
    .timeLimit(.minutes(10))
)
struct SafeDefaultsTests {
    /// Runs a script in a project. `write SERVICES VOLUMES [MORE]` writes its file, in which `$idle` configures a service.
    private func run(_ script: String) async throws {
        try await StellarCluster.withBusybox { _, node, busybox in
            try await node.inProject(
                """
                exec 2>&1
                idle='image: \(busybox), command: sleep 1d, stop_signal: KILL, x-stellar: {update: {min_healthy_time: 0s}}'
                write() { echo "{services: {$1}, volumes: {$2}, $3}" >compose.yaml; }
                fails() { part=$1; shift; said=$(sctl "$@" 2>&1) && exit 1; echo "$said" | grep -F -e "$part"; }
                set -x
                \(script)
                """
            )
        }
    }

    @Test func keptDataKeepsItsPasswordAndItsPath() async throws {
        try await run(
            #"""
            db() { write "db: {$idle, volumes: ['data:$1'], secrets: [pw]}" 'data: {}' 'secrets: {pw: {x-generate: true}}'; }
            unlocks() { sctl exec db -- cmp /run/secrets/pw /data/pw; }
            db /data; sctl deploy; sctl exec db -- cp /run/secrets/pw /data; sctl rm site
            fails '--allow generated-secret' secrets rm site.pw
            db /other; fails '--allow empty-volumes' deploy --yes
            db /data; sctl deploy; unlocks; sctl rm site

            sctl secrets rm site.pw --allow generated-secret; sctl deploy
            unlocks && exit 1
            sctl secrets list --trash | grep site.pw
            sctl secrets set site.pw --from-trash; unlocks; sctl rm site

            sctl volumes delete site.data; sctl secrets rm site.pw
            fails 'in the trash' secrets rm site.pw --purge --yes
            sctl volumes undelete site.data; sctl deploy; unlocks

            sctl rm --volumes --yes site; sctl deploy; sctl stop site
            fails 'now uses others' volumes undelete site.data --yes
            sctl rm site; sctl volumes undelete site.data --yes; sctl deploy; unlocks

            sctl rm --volumes --yes site; sctl volumes delete site.data --purge --yes
            fails 'add --yes' secrets rm site.pw --purge
            sctl secrets rm site.pw --purge --yes
            test -z "$(sctl secrets list --trash -o name)"
            fails 'no matching value' secrets set site.pw --from-trash
            """#
        )
    }

    @Test func newVolumesOfOneNameAreSharedAndExistingOnesStayApart() async throws {
        try await run(
            #"""
            pair="a: {$idle, volumes: ['one:/d']}, b: {$idle, volumes: ['two:/d']}"
            write "$pair" 'one: {name: files}, two: {name: files}'; sctl deploy
            sctl exec a -- touch /d/shared; sctl exec b -- ls /d/shared; sctl rm --volumes --yes site

            write "$pair" 'one: {}, two: {}'; sctl deploy
            for service in a b; do sctl exec $service -- touch /d/$service; done
            write "$pair" 'one: {name: files}, two: {name: files}'; sctl deploy >out 2>&1; grep 'stay apart' out
            for service in a b; do test "$(sctl exec $service -- ls /d)" = $service; done
            """#
        )
    }

    @Test func separateCopiesNeedConsentOnce() async throws {
        try await run(
            #"""
            answer() { echo $1 | script -qec "sctl $2" /dev/null; }
            write "db: {$idle, volumes: ['data:/d'], deploy: {mode: global}}" 'data: {}'
            fails '--allow split-data' deploy; fails '--allow split-data' apps create
            test -z "$(sctl volumes list -o name --all-apps)"
            answer n deploy && exit 1
            answer y deploy; sctl deploy; sctl rm --volumes --yes site

            write "db: {$idle, volumes: ['data:/d'], deploy: {mode: global}}" 'data: {x-stellar: {scope: replica}}'
            sctl deploy; sctl rm --volumes --yes site

            write "db: {$idle, volumes: [/d]}"; sctl deploy
            sctl scale db=2 --dry-run 2>&1 | grep 'its own data'
            fails '--allow split-data' scale db=2; fails '--allow split-data' deploy --scale db=2
            answer n 'scale db=2' && exit 1
            test "$(sctl volumes list -o name)" = site.db.0.db-d
            answer y 'scale db=2'; sctl scale db=3; sctl deploy; sctl rm --volumes --yes site
            sctl deploy; sctl scale db=2 --allow split-data; sctl rm --volumes --yes site
            sctl deploy --scale db=2 --allow split-data
            """#
        )
    }
}
