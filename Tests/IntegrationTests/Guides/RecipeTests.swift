import FoundationEssentials
import StellarTestKit
import Testing

/// Runs `Examples/wildcard`, `Examples/preview` and `Examples/logs`, with images made from this machine's programs.
@Suite(.tags(.full), .requires(.root, .netns, .containerd, .cni, .registry, .busybox, .caddy), .timeLimit(.minutes(20)))
struct RecipeTests {
    private static let hub = "10.77.0.254"

    @Test(.requires(.knot, .pebble, .lego))
    func wildcardCertificateIsRenewedWhenDue() async throws {
        try await StellarCluster.with(1, containerd: .each) { cluster in
            let node = cluster.nodes[0]
            let knot = try Knot.start(in: cluster)
            defer { knot.kill() }
            let acme = try await Pebble(cluster, names: [:], resolver: "\(Knot.address):53")
            defer { acme.stop() }
            let issuer = "\(cluster.directory)/issuer.pem"
            try await acme.saveIssuerRoot(to: issuer)
            let sctl = BuiltProduct.path("sctl")
            var files = try await StandInImages.programs(["/usr/bin/lego", sctl])
            files.append(.init("usr/local/bin/sctl", .link(to: sctl)))
            files.append(.init("ca.pem", .copy(acme.roots)))
            let image = try await cluster.push("lego", .busybox(further: [files]))
            _ = try await cluster.push("library/busybox", .busybox())
            try await node.start()

            let variables = ["DOMAIN=example.test", "EMAIL=admin@example.com", "DNS_SERVER=\(Knot.address)"]
            let example = try ComposeDirectory(example: "wildcard", in: cluster, variables: variables)
            try example.replace("build: .", with: "image: \(image)")
            try example.replace("1.1.1.1:53", with: "\(Knot.address):53 --dns.disable-cp --server \(acme.directory)")
            try example.insert("      LEGO_CA_CERTIFICATES: /ca.pem", after: "    environment:")
            try await node.sctl("secrets", "set", "wildcard.dns_key", "--file", node.file("key", Knot.key))
            try await example.deploy(on: node)
            for _ in 1...2 { try await node.sctl("jobs", "run", "wildcard.renew") }
            #expect(acme.issued() == 1)

            let site = try ComposeDirectory(example: "preview", in: cluster, variables: ["PREVIEW_DOMAIN=example.test"])
            try await site.deploy(on: node)
            let options = ["--cacert", issuer, "--write-out", "%{certs}"]
            let first = try await eventually("the certificate is served") {
                try await visit("preview", on: node, options: options)
            }

            try example.replace("RENEW_DAYS:-30", with: "RENEW_DAYS:-365")
            try await example.deploy(on: node)
            try await node.sctl("jobs", "run", "wildcard.renew")
            #expect(acme.issued() == 2)
            try await eventually("the renewed certificate is served") {
                let current = try await visit("preview", on: node, options: options)
                return current != nil && current != first
            }
        }
    }

    @Test func limitedLoginDeploysAndRemovesPreviews() async throws {
        try await StellarCluster.with(1, containerd: .each) { cluster in
            let node = cluster.nodes[0]
            _ = try await cluster.push("library/busybox", .busybox())
            try await node.start()
            let example = try ComposeDirectory(example: "preview", in: cluster)
            let login = try await node.sctl("access", "grant", "ci", "--role=deploy", "--apps=shop-pr-*")
            let binaries = URL(filePath: BuiltProduct.path("sctl")).deletingLastPathComponent().path
            let runner = [
                "env", "--ignore-environment", "--chdir", example.path, "HOME=\(node.directory)",
                "PATH=\(binaries):/usr/bin:/bin", "PREVIEW_DOMAIN=example.test", "sh", "-ec",
            ]
            let file = try node.file("ci.login", login)
            // Deploying a preview again stands for another push to the pull request.
            let script = """
                sctl login --name ci - < \(file)
                export STELLAR_CONTEXT=ci
                for number in 1 12 1; do sh preview.sh up $number; done
                """
            let opened = try await node.inside(runner + [script])
            try #require(opened.status == 0, "\(opened)")
            for app in ["shop-pr-1", "shop-pr-12"] {
                let page = try await eventually("\(app) is served") { try await visit(app, on: node, options: ["-k"]) }
                #expect(page == "\(app)\n")
            }
            let production = try await node.inside(runner + ["sctl --context ci deploy -p shop"])
            #expect(production.status == 8, "\(production)")

            for _ in 1...2 {
                let closed = try await node.inside(runner + ["STELLAR_CONTEXT=ci sh preview.sh down 1"])
                #expect(closed.status == 0 && !closed.errors.contains("Error:"), "\(closed)")
            }
            try await expectEqual(node.sctl("ls", "-o", "name"), "shop-pr-12\n")
            try await expectEqual(node.sctl("volumes", "list", "-o", "name"), "shop-pr-12.data\n")
            try await expectEqual(node.sctl("secrets", "list", "-o", "name"), "shop-pr-12.session_key\n")
        }
    }

    /// Uses one node, because the nodes of a lab have different data directories.
    @Test(.requires(.rsyslog))
    func collectorShipsEveryLineAcrossRotations() async throws {
        try await StellarCluster.with(1, containerd: .each) { cluster in
            let node = cluster.nodes[0]
            // rsyslog loads these at run time.
            let list = "ls /usr/lib/*/rsyslog/lm*.so /usr/lib/*/rsyslog/imfile.so /usr/lib/*/libgcc_s.so.1"
            let modules = try await ChildProcess.check("sh", ["-c", list])
            let paths: [String] = modules.split(separator: "\n").map(String.init)
            let files = try await StandInImages.programs(["/usr/sbin/rsyslogd"] + paths)
            let image = try await cluster.push("rsyslog", .busybox(further: [files]))
            try await node.start()
            let example = try ComposeDirectory(example: "logs", in: cluster, variables: ["LOG_HOST=\(Self.hub)"])
            try example.replace("build: .", with: "image: \(image)")
            try example.replace("/var/lib/stellar", with: node.dataDirectory)
            try await example.deploy(on: node)
            let app = """
                name: talk
                services:
                  main:
                    image: \(image)
                    command: sleep 3600
                    stop_grace_period: 1s
                    logging: {options: {max-size: 64k, max-file: "5"}}
                """
            try await node.sctl("deploy", "-f", node.file("compose.yaml", app))

            // Each batch fills about two files. The server is down during the first.
            try await log(1...3000, on: node)
            let received = try node.file("received", "")
            let listen = ["busybox", "nc", "-ll", "-p", "514", "-e", "sh", "-c", "cat >> \(received)"]
            let server = try BackgroundProcess(
                "nsenter",
                ["--net=/run/netns/\(cluster.hub)"] + listen,
                log: "\(cluster.directory)/syslog.log"
            )
            defer { server.kill() }
            try await expectLines(3000, in: received)

            try await node.sctl("rm", "logs")
            try await log(3001...6000, on: node)
            try await example.deploy(on: node)
            try await expectLines(6000, in: received)

            try await log(6001...9000, on: node)
            try await node.sctl("rm", "talk")
            try await expectLines(9000, in: received)
            #expect(FileManager.default.fileExists(atPath: "\(node.dataDirectory)/ended/talk.main.0/log.2"))
            try await node.sctl("rm", "logs")
        }
    }

    /// Returns curl's output for an app's home page, or nil if the request fails.
    private func visit(_ app: String, on node: StellarCluster.Node, options: [String]) async throws -> String? {
        let curl = [
            "curl", "-sf", "--noproxy", "*", "--connect-to", "::\(node.address):", "https://\(app).example.test",
        ]
        let result = try await node.inside(curl + options)
        return result.status == 0 ? result.output : nil
    }

    private func log(_ numbers: ClosedRange<Int>, on node: StellarCluster.Node) async throws {
        let script = "for n in $(seq \(numbers.lowerBound) \(numbers.upperBound)); do echo line-$n; done > /proc/1/fd/1"
        try await node.sctl("exec", "talk.main", "--", "sh", "-c", script)
    }

    private func expectLines(_ count: Int, in path: String) async throws {
        let script = "grep -o 'talk.main.0 stellar - - - stdout F line-.*' \(path) | sort -u | wc -l"
        try await eventually("\(count) different lines arrive", every: .milliseconds(500)) {
            try await ChildProcess.check("sh", ["-c", script]) == "\(count)\n"
        }
    }
}

extension Requirement {
    static let lego = Requirement("lego", remedy: "apt-get install lego") {
        FileManager.default.fileExists(atPath: "/usr/bin/lego")
    }

    static let rsyslog = Requirement("rsyslog", remedy: "apt-get install rsyslog") {
        FileManager.default.fileExists(atPath: "/usr/sbin/rsyslogd")
    }
}
