import StellarTestKit
import Testing

/// `stop`, `run`, `cp` and one-time work have Docker's effect. Each check reads the containers' files.
@Suite(
    .tags(.full, .checksData),
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox),
    .timeLimit(.minutes(15))
)
struct ComposeCommandTests {
    /// `says TEXT ARGUMENT...` expects that output from sctl, and `holds SERVICE FILE TEXT` waits for those lines in a file.
    private static let functions = #"""
        exec 2>&1; set -x
        says() { text=$1; shift; sctl "$@" >~/out 2>&1 || true; cat ~/out; grep -qF -e "$text" ~/out; }
        holds() { for _ in $(seq 100); do [ "$(sctl exec $1 cat $2 | xargs)" != "$3" ] || return 0; sleep 0.3; done; false; }

        """#

    /// - Parameter services: They can use the anchor `base`.
    private static func withProject(
        _ services: String,
        nodes: Int = 1,
        _ body: @escaping @Sendable (StellarCluster.Node, _ run: (String) async throws -> Void) async throws -> Void
    ) async throws {
        try await StellarCluster.withBusybox(nodes) { _, node, busybox in
            try await node.writeCompose(
                """
                x-base: &base {image: \(busybox), stop_signal: KILL, x-stellar: {update: {min_healthy_time: 0s}}}
                volumes: {data: {}}
                services:
                \(services)
                """
            )
            try await body(node) { try await node.inProject(functions + $0) }
        }
    }

    @Test func onlyDownAndAnUpdateDiscardAContainersFiles() async throws {
        let services = """
              web: {<<: *base, command: sh -c 'echo start >>/log; exec sleep 9999', environment: [V=1], restart: 'no'}
            """
        try await Self.withProject(services, nodes: 2) { node, run in
            try await run(
                """
                sed -i 's/restart:/scale: 2, &/' compose.yaml; sctl up -d
                says 'web.0: stopped on' stop --yes; sctl start; holds web.0 /log 'start start'; holds web.1 /log 'start start'
                sctl stop web; echo edited >log; sctl cp log web.1:/log; sctl cp web.0:/log copy; test $(wc -l <copy) = 2
                """
            )
            await node.stop()
            try await node.start()
            try await run(
                """
                sctl up -d; holds web.0 /log 'start start start'; holds web.1 /log 'edited start'
                sctl start; sctl stop --yes; sctl stop --yes; sctl start; holds web.1 /log 'edited start start'
                sctl stop --yes; sctl down --yes; sctl down --yes; sctl start; holds web.0 /log start; holds web.1 /log start
                sctl stop --yes; sed -i s/V=1/V=2/ compose.yaml; sctl up -d; holds web.0 /log start
                sctl stop --yes; sctl rm --yes
                """
            )
            try await eventually("no container is left") {
                try await !node.ctr("containers", "ls", "-q").contains("site.")
            }
        }
    }

    @Test func cpNeedsNeitherAProcessNorTar() async throws {
        let services = """
              web: {<<: *base, command: busybox sh -c 'test ! -e /data/broken && exec sleep 9999', volumes: ['data:/data'], restart: always, working_dir: /tmp}
            """
        try await Self.withProject(services) { _, run in
            try await run(
                """
                sctl up -d; mkdir -p tree/in; echo one >tree/in/file; ln -s in/file tree/link
                sctl exec web sh -c 'echo old >/real; ln -s real /alias'; sctl cp tree/in/file web:alias; holds web /real one
                sctl exec web ln -s /dev/null /sink; says 'not a link to a file' cp tree/in/file web:/sink
                sctl exec web sh -c 'ln -s /data /way; rm /bin/sh'
                sctl cp tree web:/way; holds web /data/tree/link one
                echo two >new; sctl cp new web:data/tree/link; holds web /data/tree/in/file two; echo two >tree/in/file
                says 'not a link to a file' cp new web:/sink; sctl exec web test -c /dev/null
                sctl cp web:/way/tree back; diff -r --no-dereference tree back
                if sctl cp web:/missing none || sctl cp web:/proc/1/environ none || test -e none; then exit 1; fi
                sctl exec web touch /data/broken; sctl restart web || true
                echo fixed >note; sctl cp note web:/data/; sctl cp web:/data/note again; cmp note again
                """
            )
        }
    }

    @Test func runNeedsNoDeploy() async throws {
        let services = """
              db: {<<: *base, command: sh -c 'echo db >/tmp/index.html; exec httpd -f -h /tmp', expose: [80]}
              web: {<<: *base, command: sleep 9999, environment: [V=one], volumes: ['data:/data', './conf:/conf']}
              tool: {<<: *base, command: wget -qO- db, depends_on: [db], profiles: [tools]}
              root: {<<: *base, command: 'true', privileged: true, profiles: [tools]}
              reader: {<<: *base, command: 'true', privileged: true, profiles: [tools], volumes: ['data:/data']}
            """
        try await Self.withProject(services, nodes: 2) { _, run in
            try await run(
                #"""
                mkdir conf; echo first >conf/file
                says '--allow privileges' run root; sctl run --allow privileges root
                sctl run web sh -c 'cat /conf/file >/data/key'; test -z "$(sctl ls -o name)"
                test "$(sctl run tool)" = db
                sctl up -d; holds web /data/key first; sctl run --allow privileges root
                says 'is open to logins without the admin role' run --allow privileges reader
                sed -i s/V=one/V=two/ compose.yaml; echo second >conf/file
                says 'differs in its variables' run web true; test $(sctl run web sh -c 'echo $V') = one
                test $(sctl run --build web sh -c 'echo $V') = two
                holds web /conf/file first; test $(sctl exec web sh -c 'echo $V') = one
                sctl down --yes; test $(sctl run web cat /data/key) = first; test "$(sctl run tool)" = db
                test $(sctl run -w /new web pwd) = /new
                sed -i '/reader/s/profiles: .tools./scale: 0/' compose.yaml; sctl up -d --allow privileges
                test $(sctl run reader cat /data/key) = first
                """#
            )
        }
    }

    @Test func onlyAdminsReadWhatAPrivilegedRunHasWritten() async throws {
        let services = """
              web: {<<: *base, command: sleep 9999, volumes: ['data:/data']}
              root: {<<: *base, privileged: true, profiles: [tools], volumes: ['data:/data']}
            """
        try await Self.withProject(services) { node, run in
            try await node.logIn(through: node)
            try await run(
                """
                sctl run --allow privileges root sh -c 'echo key >/data/key'; test $(sctl run web cat /data/key) = key
                admin=$STELLAR_ADDR; unset STELLAR_ADDR; says 'contains data of a privileged service' run web cat /data/key
                sed -i '/^  web:/s/, volumes: [^}]*//' compose.yaml; sctl up -d
                test $(STELLAR_ADDR=$admin sctl run --allow privileges root cat /data/key) = key
                """
            )
        }
    }

    /// The outer mount hides the image's files, as a project's directory hides `node_modules`.
    @Test func runHasItsOwnAnonymousVolumes() async throws {
        let services = """
              web: {<<: *base, command: /bin/busybox sleep 9999, volumes: [/bin, /data/cache, 'data:/data']}
            """
        try await Self.withProject(services) { node, run in
            try await run(
                """
                sctl run web touch /bin/first /data/cache/first /data/kept; sctl up -d
                sctl exec web sh -c 'test -e /data/kept -a ! -e /bin/first -a ! -e /data/cache/first; echo $? >/data/cache/live'
                sctl run web sh -c 'test ! -e /data/cache/live && rm /bin/cat'; sctl run --build web rm /bin/cat
                holds web /data/cache/live 0
                """
            )
            try await expectEqual(ChildProcess.check("find", [node.dataDirectory, "-path", "*/.staging/run-*"]), "")
        }
    }

    @Test func aNodeReachesItsPublishedPortWithoutAnARPEntry() async throws {
        let services = """
              web: {<<: *base, command: sh -c 'echo up >/tmp/page; exec httpd -f -h /tmp', ports: ['8080:80'], healthcheck: {test: 'true', interval: 2s}}
            """
        try await Self.withProject(services) { _, run in
            // The daemon's own connections renew the entry now and then, so one request could pass by chance.
            try await run("sctl up -d; for _ in 1 2 3 4 5; do sleep 1; ip neigh flush all; test $(get page) = up; done")
        }
    }

    @Test func aLinkNamesOnlyANewProject() async throws {
        try await Self.withProject("  web: {<<: *base, command: sleep 9999}") { _, run in
            try await run(
                """
                ln -s site ../link; apps() { test "$(sctl ls -o name | xargs)" = "$*"; }
                sctl -p site-other up -d; cd ../link; sctl up -d; apps link site-other
                sctl -p site up -d; says 'choose one with -p' stop --yes; sctl -p link rm --yes
                sctl up -d; apps site site-other
                """
            )
        }
    }

    @Test func onlyAnonymousVolumesAreRenewed() async throws {
        let services = """
              web: {<<: *base, command: sh -c 'echo a | tee -a /data/log >>/cache/log; exec sleep 9999', volumes: ['data:/data', /cache]}
              other: {<<: *base, command: sleep 9999}
            """
        try await Self.withProject(services) { _, run in
            try await run(
                """
                sctl up -d; sctl up -d --force-recreate; holds web /cache/log 'a a'
                says 'would go to the trash' up -d -V --dry-run
                sctl up -d -V; holds web /cache/log a; holds web /data/log 'a a a'
                sctl rm -v --yes web; sctl up -d; holds web /cache/log a; holds web /data/log 'a a a a'
                sctl rm -v --yes; test -z "$(sctl volumes list -o name)"
                sctl volumes undelete site; sctl up -d; holds web /cache/log 'a a'; holds web /data/log 'a a a a a'
                """
            )
        }
    }

    @Test func oneTimeWorkSurvivesAMoveAndLapsesWithItsStore() async throws {
        let services = """
              cache: {<<: *base, command: nc -ll -p 80 -e sh -c 'echo warm >>/log', environment: [V=1]}
              warm: {<<: *base, command: sh -c 'until nc cache 80; do sleep 0.1; done', depends_on: [cache]}
              front: {<<: *base, command: sleep 9999, depends_on: {warm: {condition: service_completed_successfully}}}
              seed: {<<: *base, command: sh -c 'echo seed >>/data/log', volumes: ['data:/data'], restart: 'no'}
              web: {<<: *base, command: sleep 9999, volumes: ['data:/data']}
            """
        try await Self.withProject(services, nodes: 2) { _, run in
            try await run(
                """
                sctl up -d; holds web /data/log seed; holds cache /log warm
                for node in node-0 node-1 node-0; do sctl volumes move site.data --to $node || test $node = node-0; done
                sctl volumes list | grep node-0; sleep 2; holds web /data/log seed
                sed -i s/V=1/V=2/ compose.yaml; sctl up -d; holds cache /log warm
                """
            )
        }
    }
}
