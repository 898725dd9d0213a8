import FoundationEssentials
import StellarTestKit
import Testing

/// Runs Docker's example voting app with stand-in images: a voting page, a queue, a worker, a database and a result
/// page.
@Suite(.tags(.full), .requires(.root, .netns, .containerd, .cni, .registry, .busybox, .redis), .timeLimit(.minutes(15)))
struct VotingAppTests {
    @Test func voteAppearsOnResultPage() async throws {
        try await StellarCluster.with(2, containerd: .shared) { cluster in
            let redis = try await cluster.pushRedis()
            let programs = try await cluster.push("voting", Self.programs())
            try await cluster.form()
            try await cluster.haveRoutes()
            let node = cluster.nodes[0]
            try await node.sctl("apps", "create", "-f", node.file("voting.json", Self.app(redis, programs)))

            let vote = try await page(of: "vote", in: cluster)
            let result = try await page(of: "result", in: cluster)
            try await expectEqual(
                node.inside("curl", "-sS", "--max-time", "20", "\(vote)?cats").output,
                "voted for cats\n"
            )
            for _ in 0..<2 { _ = try await node.inside("curl", "-sS", "--max-time", "20", "\(vote)?dogs") }
            try await eventually("all votes are counted") {
                let shown = try await node.inside("curl", "-sS", "--max-time", "20", result).output
                return shown == "cats 1\ndogs 2\n"
            }

            // The database dropped root after creating its directory, and serves more connections than the soft limit
            // on open files.
            let database = try await place(of: "db", in: cluster)
            let user = try await database.exec(
                "voting.db.0",
                "sh",
                "-c",
                "stat -c %U /var/run/db/socket; ps -o user,comm"
            )
            #expect(user.output.hasPrefix("redis\n") && user.output.contains("redis    redis-server"), "\(user)")
            let load = "ulimit -n 8192 && redis-benchmark -h $0 -c 4096 -n 8192 -t ping_mbulk -q"
            let address = try await database.address(of: "voting.db.0")
            let many = try await database.inside("sh", "-c", load, address)
            #expect(many.status == 0 && many.output.contains("requests per second"), "\(many)")
        }
    }

    private func place(of service: String, in cluster: StellarCluster) async throws -> StellarCluster.Node {
        for node in cluster.nodes where try await node.running().contains("voting.\(service).0") { return node }
        throw Missing(service: service)
    }

    private struct Missing: Error {
        var service: String
    }

    /// The URL of a service's page, reachable from any host.
    private func page(of service: String, in cluster: StellarCluster) async throws -> String {
        "http://" + (try await place(of: service, in: cluster).address(of: "voting.\(service).0"))
            + "/cgi-bin/\(service)"
    }

    /// Builds the services' programs, which find each other by their short DNS names.
    ///
    /// As in the unprivileged nginx image, USER is a UID without a name, and the server binds port 80.
    private static func programs() async throws -> ImageBuilder {
        let scripts = [
            StandInImages.page(
                "srv/cgi-bin/vote",
                """
                ask queue 6379 "RPUSH votes $QUERY_STRING" > /dev/null
                echo "voted for $QUERY_STRING"
                """
            ),
            StandInImages.page(
                "srv/cgi-bin/result",
                #"for choice in cats dogs; do echo "$choice $(ask db 6379 "GET $choice" | sed -n 2p)"; done"#
            ),
            StandInImages.script(
                "bin/worker",
                """
                while :; do
                    vote=$(ask queue 6379 "LPOP votes" | sed -n 2p)
                    case $vote in "" | +OK) sleep 0.2 ;; *) ask db 6379 "INCR $vote" > /dev/null ;; esac
                done
                """
            ),
        ]
        var builder = try await ImageBuilder.busybox(further: [scripts])
        builder.user = "101"
        builder.entrypoint = ["httpd", "-f"]
        builder.command = ["-p", "80", "-h", "/srv"]
        return builder
    }

    private static func app(_ redis: String, _ programs: String) -> String {
        """
        {
            "name": "voting",
            "services": [
                {"name": "vote", "node": "node-0", "image": "\(programs)", "network": true},
                {"name": "result", "node": "node-1", "image": "\(programs)", "network": true},
                {"name": "worker", "image": "\(programs)", "network": true, "init": true, "process": {"entrypoint": ["worker"]}},
                {"name": "queue", "node": "node-1", "image": "\(redis)", "network": true},
                {
                    "name": "db", "node": "node-0",
                    "image": "\(redis)",
                    "network": true,
                    "process": {
                        "entrypoint": [
                            "sh", "-c",
                            "mkdir -p /var/run/db && chown redis /var/run/db && exec su -s /bin/sh redis -c \\"exec redis-server $*\\"", "-"
                        ],
                        "command": ["--unixsocket", "/var/run/db/socket"]
                    }
                }
            ]
        }
        """
    }
}
