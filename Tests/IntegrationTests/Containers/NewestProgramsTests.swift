import FoundationEssentials
import StellarTestKit
import Testing

/// Guards the run with the newest programs: its other tests would also pass if they used the installed ones by mistake.
@Suite(
    .tags(.needsNewest),
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox, .caddy),
    .enabled(if: NewestPrograms.directory != nil, "needs STELLAR_NEWEST (the test runner sets it)"),
    .timeLimit(.minutes(15))
)
struct NewestProgramsTests {
    @Test func newestDependenciesServeHTTPSApp() async throws {
        let newest = try #require(NewestPrograms.directory)
        try await StellarCluster.with(1, containerd: .each) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            let node = cluster.nodes[0]
            try await node.start()
            let app = """
                {"name": "web", "services": [{"name": "page", "image": "\(image)", "stop_grace_period": "100ms",
                    "process": {"args": ["httpd", "-f", "-p", "8080", "-h", "/etc"]},
                    "endpoints": [{"service": "http", "protocol": "http", "host": "web.test", "port": 8080,
                        "config": {"tls": true}}]}]}
                """
            try await node.sctl("apps", "create", "-f", try node.file("web.json", app))

            // The daemon searches only this directory for the plugins that connected the replica.
            let command = node.command
            let plugins = command.indices.filter { command[$0] == "--cni-bin-path" }.map { command[$0 + 1] }
            #expect(plugins == ["\(newest)/usr/lib/cni"])
            try await eventually("the page is served") {
                try await node.request("https://web.test/hostname") == "web.page.0"
            }
            let running = try await executables(of: node)
            for name in ["caddy", "containerd", "containerd-shim-runc-v2"] {
                #expect(running.filter { $0.hasSuffix("/\(name)") } == ["\(newest)/usr/bin/\(name)"], "\(running)")
            }
            // Changing an endpoint's options reloads Caddy.
            let changed = app.replacing(#""tls": true"#, with: #""tls": true, "compress": true"#)
            try await node.sctl("apps", "create", "-f", try node.file("web.json", changed))
            try await checkPortsAreHeldUntilUnused(on: node)
        }
    }

    private func checkPortsAreHeldUntilUnused(on node: StellarCluster.Node) async throws {
        let curl = ["curl", "-ksSi", "-m", "60", "--noproxy", "*", "--connect-to", "::127.0.0.1"]
        let killCaddy = "read pid _ <\(node.stateDirectory)/proxy/caddy.pid; kill -9 $pid; sleep 0.2"
        try await expectEqual(node.unprotectedProxyAddresses(), "")
        for restartsDaemon in [true, false] {
            if restartsDaemon { node.kill() }
            try await requireStatus(node.inside("sh", "-c", killCaddy), 0)
            try await expectEqual(node.unprotectedProxyAddresses(), "")
            // The request waits for the next Caddy.
            async let request = node.inside(curl + ["https://web.test/hostname"])
            if restartsDaemon { try await node.start() }
            let response = try await request
            #expect(response.output.contains("web.page.0") && response.output.contains(#"h3=":443""#), "\(response)")
        }
        try await node.sctl("apps", "delete", "web")
        try await eventually("the ports are released") {
            try await node.unprotectedProxyAddresses().split(separator: "\n").count { $0.hasPrefix("public") } == 6
        }
    }

    private func executables(of node: StellarCluster.Node) async throws -> Set<String> {
        // Caddy's arguments do not name the node's directory.
        let caddy = try String(contentsOfFile: "\(node.stateDirectory)/proxy/caddy.pid", encoding: .utf8).prefix {
            $0 != " "
        }
        let pids = try await ChildProcess.check("pgrep", ["-f", "\(node.directory)/"]).split(separator: "\n") + [caddy]
        return Set(pids.compactMap { try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/\($0)/exe") })
    }
}
