import StellarTestKit
import Testing

/// One project at three sites, each with one node. Every check reads what a site serves.
/// `scripts/test/test-nat.sh sites` adds PostgreSQL, NAT and slow links.
@Suite(
    .tags(.full),
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox, .buildah),
    .timeLimit(.minutes(15))
)
struct SiteTests {
    private static let sites = ["a", "b", "c"]

    private static let project = #"""
        mkdir sites; cp /bin/busybox .; echo v1 > version
        for site in a b c; do echo "GREETING=hello-$site" > sites/$site.env; done
        echo GREETING=shared > .env
        printf 'FROM scratch\nCOPY busybox /bin/\nRUN ["/bin/busybox", "--install", "-s", "/bin"]\nCOPY . /app\n' > Dockerfile
        echo compose.yaml > .dockerignore
        printf '[storage]\ndriver = "vfs"\ngraphroot = "%s/graph"\nrunroot = "%s/run"\n' ~ ~ > ~/storage.conf
        cat > page << 'END'
        #!/bin/sh
        [ -z "$CONTENT_LENGTH" ] || head -c "$CONTENT_LENGTH" | xargs >> /data/orders
        echo; echo $(cat /app/version) $GREETING $(cat /data/orders)
        END
        chmod +x page
        cat > compose.yaml << 'END'
        name: shop
        services:
          web:
            build: .
            env_file: .env
            # A version fails everywhere if it is named bad, and at a site that has the file /data/breaks-VERSION.
            command: sh -c 'v=$$(cat /app/version); [ $$v != bad ] && [ ! -e /data/breaks-$$v ] && mkdir -p /www/cgi-bin && cp /app/page /www/cgi-bin && exec httpd -f -h /www'
            pre_start: [{command: [sh, -c, 'touch /data/orders /data/migrating; while [ -e /data/hold ]; do sleep 0.2; done; rm /data/migrating']}]
            volumes: ["data:/data"]
            ports: ["8080:80"]
            stop_signal: KILL
            x-stellar: {update: {min_healthy_time: 1s}}
        volumes: {data: {}}
        END
        """#

    private struct Lab {
        let cluster: StellarCluster
        var hub: StellarCluster.Node { cluster.nodes[0] }
        var c: StellarCluster.Node { cluster.nodes[3] }

        /// `ends STATUS OUTCOMES ARGUMENT...` checks a command's exit code and table, and `refused TEXT ARGUMENT...` its error.
        @discardableResult
        func run(_ script: String, sourceLocation: SourceLocation = #_sourceLocation) async throws -> String {
            let functions = #"""
                exec 2>&1
                export STELLAR_BUILDER=buildah BUILDAH_ISOLATION=chroot CONTAINERS_STORAGE_CONF=~/storage.conf
                ends() {
                    expected="$1 $2"; shift 2; status=0; sctl "$@" -o json > ~/out 2> ~/err || status=$?; cat ~/err ~/out
                    test "$status $(jq -r '[.sites[].outcome] | join(" ")' ~/out)" = "$expected"
                }
                refused() { text=$1; shift; if sctl "$@" >~/out 2>&1; then cat ~/out; exit 1; fi; cat ~/out; grep -qF -e "$text" ~/out; }

                """#
            return try await hub.inProject(functions + script, sourceLocation: sourceLocation)
        }

        /// Fetches the page from each site's own node.
        func pages(posting order: String? = nil) async throws -> [String] {
            var pages: [String] = []
            for (site, node) in zip(sites, cluster.nodes.dropFirst()) {
                let data = order.map { ["-d", "\($0)-\(site)"] } ?? []
                let result = try await node.inside(
                    ["curl", "-sm", "10", "--noproxy", "*", "localhost:8080/cgi-bin/page"] + data
                )
                pages.append(result.output.filter { !$0.isNewline })
            }
            return pages
        }

        func versions() async throws -> String {
            try await pages().map { $0.prefix { $0 != " " } }.joined(separator: " ")
        }

        func cutOffC() async throws {
            try await c.unplug()
            try await hub.sees([(c, "dead")])
        }

        func reconnectC(until status: String) async throws {
            try await c.replug()
            try await eventually("the site c is \(status)") {
                try await hub.sctl("ls", "--site", "c").contains(" \(status)  ")
            }
        }
    }

    private static func withSites(_ body: (Lab) async throws -> Void) async throws {
        try await StellarCluster.with(4, containerd: .each) { cluster in
            try await cluster.form()
            try await cluster.haveRoutes()
            let lab = Lab(cluster: cluster)
            for (site, node) in zip(sites, cluster.nodes.dropFirst()) {
                try await lab.hub.sctl("node", "label", node.name, "site=\(site)")
            }
            try await lab.run(project)
            try await body(lab)
        }
    }

    @Test func aBadReleaseStopsAndRepeatingFinishes() async throws {
        try await Self.withSites { lab in
            try await lab.run(
                #"""
                touch sites/d.env; refused 'no node is at d' deploy --sites; rm sites/d.env
                echo 'services: {web: {x-ports: ["shop.test:80/http"]}}' > host.yaml
                refused 'a, b, c have the same host name' deploy --sites -f compose.yaml -f host.yaml; rm host.yaml
                refused 'add --sites' deploy
                refused "name is empty" deploy --site ''
                test -z "$(sctl ls -o name)"
                ends 0 'succeeded succeeded succeeded' deploy --sites
                test $(grep -c Building ~/err) = 1
                sctl exec --site a web -- test ! -e /app/sites/b.env
                refused 'add --site a' deploy -p shop-a --yes
                refused 'acts on one site' stop --sites
                refused 'has no site "d"' stop --site d --yes
                """#
            )
            try await expectEqual(lab.pages(posting: "one"), Self.sites.map { "v1 hello-\($0) one-\($0)" })

            // The rest uses a login that is limited to the project.
            try await lab.hub.logIn(through: lab.hub, apps: "shop-*")
            func asCI(_ script: String) async throws { try await lab.run("unset STELLAR_ADDR\n" + script) }
            // A stopped site cannot test a release, and must not start with a bad one.
            try await asCI(
                "sctl stop --site a --yes; echo bad > version; ends 9 'skipped rolled_back skipped' deploy --sites; sctl start --site a"
            )
            try await asCI("echo v1 > version; ends 0 'unchanged' deploy --site b")
            try await asCI(
                #"""
                sctl exec --site b web touch /data/breaks-v2; echo v2 > version
                ends 9 'succeeded rolled_back skipped' deploy --sites
                id=$(jq -r .deploy ~/out); echo $id > ~/id; grep -q "rollback --sites -p shop $id" ~/err
                ends 9 'skipped rolled_back skipped' deploy --sites
                """#
            )
            try await expectEqual(lab.versions(), "v2 v1 v1")
            try await asCI(
                #"""
                sctl exec --site b web rm /data/breaks-v2
                ends 0 'unchanged succeeded succeeded' deploy --sites
                test $(sctl ls | grep -c $(cat ~/id)) = 3; test $(sctl ps --sites -q | wc -l) = 3; sctl logs --sites web
                echo GREETING=changed > sites/c.env; ends 0 'unchanged unchanged succeeded' deploy --sites
                refused 'name the deploy' rollback --sites
                ends 0 'succeeded succeeded unchanged' rollback --sites $(cat ~/id) --yes
                ends 0 'unchanged unchanged unchanged' rollback --sites $(cat ~/id) --yes
                rm sites/a.env; ends 0 'orphaned unchanged' deploy --site c
                """#
            )
            try await expectEqual(lab.pages(), ["v1 hello-a one-a", "v1 hello-b one-b", "v2 changed one-c"])
        }
    }

    @Test func anOfflineSiteCatchesUpAndJudgesTheReleaseItself() async throws {
        try await Self.withSites { lab in
            try await lab.cutOffC()
            try await lab.run(
                #"""
                ends 10 'succeeded succeeded waiting_for_node' deploy --sites
                # The site may have got that deploy just before its link failed.
                status=0; sctl rm --site c --yes || status=$?; test $status = 10
                ends 10 'unchanged unchanged waiting_for_node' deploy --sites
                """#
            )
            try await lab.reconnectC(until: "running")
            try await lab.run("sctl exec --site c web touch /data/breaks-v3")

            try await lab.cutOffC()
            try await lab.run(
                #"""
                echo bad > version; ends 9 'rolled_back skipped skipped' deploy --sites
                echo v2 > version; ends 10 'succeeded succeeded waiting_for_node' deploy --sites
                ends 10 'succeeded succeeded waiting_for_node' rollback --sites $(jq -r .deploy ~/out) --yes
                ends 10 'waiting_for_node' deploy --site c
                status=0; sctl rollback shop-c --yes || status=$?; test $status = 10
                echo v3 > version; ends 10 'waiting_for_node' deploy --site c; id=$(jq -r .deploy ~/out); sleep 1
                ends 10 'succeeded succeeded waiting_for_node' deploy --sites; test $(sctl ls | grep -c $id) = 3
                """#
            )
            try await expectEqual(lab.pages(posting: "one").last, "v1 hello-c one-c")
            try await lab.reconnectC(until: "running, rolled back")
            try await expectEqual(lab.versions(), "v3 v3 v1")

            // The link drops during the migration, for longer than a deploy waits for the node of a step.
            try await lab.run("sctl exec --site c web touch /data/hold; echo v4 > version")
            async let deploy = lab.run("ends 10 'succeeded succeeded waiting_for_node' deploy --sites")
            try await eventually("the migration runs") {
                try await lab.c.run("exec", "shop-c.web", "--", "test", "-e", "/data/migrating").status == 0
            }
            try await lab.c.unplug()
            _ = try await deploy
            try await Task.sleep(for: .seconds(20))
            _ = try await lab.c.run("exec", "shop-c.web", "--", "rm", "/data/hold")
            try await eventually("the site finishes by itself") {
                try await lab.c.run("ls", "--site", "c").output.contains(" running  ")
            }
            try await lab.reconnectC(until: "running")
            try await expectEqual(lab.pages(), Self.sites.map { "v4 hello-\($0) one-\($0)" })
        }
    }
}
