import FoundationEssentials
import StellarTestKit
import Testing

/// Networks while the cluster changes. `DockerParityTests` covers the attacks on a cluster that stands still.
@Suite(
    .tags(.full),
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox, .postgres, .strace),
    .timeLimit(.minutes(10))
)
struct NetworkIsolationTests {
    private typealias Node = StellarCluster.Node

    private func deploy(_ app: String, on node: Node, image: String, networks: String) async throws {
        let fields = #", "node": "\#(node.name)", "update": {"min_healthy_time": "0s"}, "networks": [\#(networks)]"#
        let text = shellApp(app, image, "echo \(app) > /tmp/index.html; httpd -f -h /tmp", fields)
        try await node.sctl("deploy", "-f", node.file("app.json", text))
    }

    /// The name of the app that answers a container's request; empty if none does.
    private func answer(of address: String, to app: String, on node: Node) async throws -> String {
        let arguments = [
            "--net=\(node.stateDirectory)/ns/\(app).main.0/net", "curl", "-s", "--connect-timeout", "0.5",
            // A connection that opens while the rules are flushed stalls when they return.
            "--max-time", "20", address,
        ]
        return try await ChildProcess.run("nsenter", arguments).output.filter(\.isLetter)
    }

    /// The firewall programs that a node's daemon starts because of `body`.
    private func firewallPrograms(on node: Node, during body: () async throws -> Void) async throws -> [String] {
        let log = "\(node.directory)/strace.log"
        let pid = try #require(node.daemon).pid
        let arguments = ["-f", "--detach-on=execve", "--trace=execve", "--signal=none", "-p", "\(pid)"]
        let tracer = try BackgroundProcess("strace", arguments, log: log)
        defer { _ = tracer.kill() }
        try await eventually("strace is attached") {
            try String(contentsOfFile: log, encoding: .utf8).contains("attached")
        }
        func settled() async throws -> [String] {
            var programs: [String] = []
            while true {
                try await Task.sleep(for: .seconds(1))
                let calls = try String(contentsOfFile: log, encoding: .utf8).matches(
                    of: /execve\("[^"]*\/(nft|ip6?tables[^"]*)"/
                )
                if calls.count == programs.count { return programs }
                programs = calls.map { String($0.output.1) }
            }
        }
        let earlier = try await settled().count
        try await body()
        return Array(try await settled().dropFirst(earlier))
    }

    @Test func accessFollowsDeploysAndIsNotInherited() async throws {
        try await StellarCluster.with(2, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            let (near, far) = (cluster.nodes[0], cluster.nodes[1])
            try await cluster.form()
            try await cluster.haveRoutes()
            let shared = #"{"name": "blog_own", "external": true}"#
            try await eventually("the tables are installed") {
                try await far.inside("nft", "list table ip stellar-stellar0").status == 0
            }
            let programs = try await firewallPrograms(on: far) {
                try await deploy("blog", on: near, image: image, networks: #""own""#)
                let replica = try await near.address(of: "blog.main.0")
                try await eventually("the name leads to the replica") {
                    try await far.lookUp("blog.main.stellar") == [replica]
                }
            }
            #expect(programs == [], "a node with no part in a deploy leaves its firewall alone")
            let guarding = try await firewallPrograms(on: near) {
                try await deploy("cache", on: far, image: image, networks: #""own""#)
                let replica = try await far.address(of: "cache.main.0")
                try await eventually("blog is protected from the replica") {
                    try await near.inside("nft", "list set ip stellar-stellar0 containers").output.contains(replica)
                }
            }
            #expect(guarding == [], "a node updates its sets without a program, and does not check its own change")
            let blog = try await near.address(of: "blog.main.0")
            let cache = try await far.address(of: "cache.main.0")
            func blogGets(_ expected: String) async throws {
                try await eventually("blog gets \"\(expected)\"") {
                    try await answer(of: cache, to: "blog", on: near) == expected
                }
            }
            try await expectEqual(answer(of: cache, to: "blog", on: near), "")
            for (networks, expected) in [(shared, "cache"), ("", ""), (shared, "cache")] {
                try await deploy("cache", on: far, image: image, networks: networks)
                try await blogGets(expected)
                try await expectEqual(
                    far.sctl("why", "--verbose", "cache").contains("reached by blog.main"),
                    (networks == shared)
                )
            }
            // An update of the rules that fails is hidden by a complete reload, which gives the table a new handle.
            let table = ["nft", "--handle", "list", "table", "ip", "stellar-stellar0"]
            let handle = try await far.inside(table).output.prefix { $0 != "\n" }

            // The rules of a stopped daemon go stale, so even a restarted daemon must not hand out the address again.
            await near.stop()
            try await far.sctl("rm", "cache")
            try await expectValue(far.inside(table).output) { $0.hasPrefix(handle + "\n") }
            await far.stop()
            try await far.start()
            try await deploy("next", on: far, image: image, networks: #""own""#)
            try await expectNotEqual(far.address(of: "next.main.0"), cache)

            try await far.restartWithoutAddressHistory()
            try await deploy("bank", on: far, image: image, networks: #""own""#)
            try await requireEqual(far.address(of: "bank.main.0"), cache)
            try await eventually("bank serves") {
                try await answer(of: cache, to: "bank", on: far) == "bank"
            }
            try await expectEqual(answer(of: cache, to: "blog", on: near), "")
            try await expectEqual(answer(of: blog, to: "bank", on: far), "")

            for command in ["flush ruleset", "flush table ip stellar-stellar0"] {
                try await expectStatus(far.inside("nft", command), 0)
                try await blogGets("")
            }
            // Administrators save their rules this way.
            try await expectStatus(far.inside("sh", "-c", "nft list ruleset bridge | unshare --net nft -f -"), 0)
        }
    }

    @Test func firstConnectionSucceedsEvenWithoutTheDatabaseDaemon() async throws {
        try await StellarCluster.with(2, containerd: .shared) { cluster in
            let image = try await cluster.push("postgres", PostgresImage.builder())
            let (near, far) = (cluster.nodes[0], cluster.nodes[1])
            try await cluster.form()
            try await cluster.haveRoutes()
            let file = """
                name: bank
                x-client: &client
                  image: \(image)
                  environment: {PGHOST: db, PGUSER: postgres, PGPASSWORD: secret, PGCONNECT_TIMEOUT: 60}
                  stop_grace_period: 1ms
                  x-stellar: {node: \(near.name), update: {min_healthy_time: 0s}}
                services:
                  db:
                    image: \(image)
                    environment: {POSTGRES_PASSWORD: secret}
                    volumes: ["data:\(PostgresImage.dataDirectory)"]
                    healthcheck: {test: pg_isready -h 127.0.0.1, interval: 1s, timeout: 30s, start_period: 2m}
                    x-stellar: {node: \(far.name), update: {min_healthy_time: 0s}}
                  migrate:
                    <<: *client
                    command: [psql, -c, "create table t as select 1"]
                    depends_on: {db: {condition: service_healthy}}
                    x-stellar: {node: \(near.name)}
                  web:
                    <<: *client
                    command: [sleep, "600"]
                    depends_on: {migrate: {condition: service_completed_successfully}}
                networks: {default: {internal: true}}
                volumes: {data: {}}
                """
            try await near.sctl("deploy", "-f", near.file("compose.yaml", file))
            far.kill()
            // Ping sends one packet, so unlike TCP it does not hide a loss.
            let script =
                "ping -c 1 -W 30 db > /dev/null && psql -Atqc 'insert into t values (2); select count(*) from t'"
            try await expectEqual(near.sctl("run", "--rm", "bank.web", "--", "sh", "-c", script), "2\n")
        }
    }
}

extension StellarCluster.Node {
    /// Makes the next container get the lowest free address. Otherwise an address is reused only after all others.
    func restartWithoutAddressHistory() async throws {
        await stop()
        let erase = "import sqlite3, sys; sqlite3.connect(sys.argv[1]).executescript(sys.argv[2])"
        let statement = "DELETE FROM buckets WHERE bucket = 'stellar.v1.released-addresses'"
        _ = try await ChildProcess.check(
            "/usr/bin/python3",
            ["-c", erase, "\(dataDirectory)/stellar.db", statement]
        )
        try await start()
    }
}
