import FoundationEssentials
import StellarAPI
import StellarStorage
import StellarStore
import StellarTestKit
import Testing

/// Certificates for public names, ordered from pebble: an authority that checks names as Let's Encrypt does.
@Suite(
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox, .caddy, .pebble, .memberlist),
    .timeLimit(.minutes(10))
)
struct CertificateOrderTests {
    @Test func aPublicNameGetsACertificate() async throws {
        try await StellarCluster.with(1, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            let node = cluster.nodes[0]
            let authority = try await Pebble(cluster, names: ["shop.org": node.address])
            defer { authority.stop() }
            node.flags = ["--proxy-acme-directory", authority.directory, "--proxy-acme-roots", authority.roots]
            try await node.start()
            // The name of one leads to the node, that of the other to nowhere.
            for name in ["shop", "lost"] {
                try await node.sctl("apps", "create", "-f", node.file("\(name).json", Self.app(name, image)))
            }
            try await eventually("the page is served") {
                try await node.request("https://shop.org/") == "shop" ? true : nil
            }
            try await eventually("the failure is known") {
                _ = try await node.request("https://lost.org/", "-m", "5")
                return try await node.run("cluster", "health").errors.contains("lost.org has no certificate")
                    ? true : nil
            }
            let list = try await node.sctl("proxy", "certs").split(separator: "\n").map(String.init)
            #expect(list.count == 3 && list[1].hasPrefix("lost.org ") && list[1].contains("none yet"), "\(list)")
            #expect(list.last?.hasPrefix("shop.org ") == true && list.last?.contains("Pebble") == true, "\(list)")
        }
    }

    /// The authority's requests reach one node, whichever has ordered. A node that joins later needs no order.
    @Test func allNodesHaveOneCertificateForEachHost() async throws {
        try await StellarCluster.with(3, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            let (first, late) = (cluster.nodes[0], cluster.nodes[2])
            let hosts = ["one.org", "two.org", "three.org", "four.org"]
            let names = Dictionary(uniqueKeysWithValues: hosts.map { ($0, first.address) })
            let authority = try await Pebble(cluster, names: names)
            defer { authority.stop() }
            for node in cluster.nodes {
                node.flags = ["--proxy-acme-directory", authority.directory, "--proxy-acme-roots", authority.roots]
                node.flags += ["--gossip-key", String(repeating: "0b", count: 16)]
                if node !== first { node.flags += ["--peer", first.address] }
            }
            for node in cluster.nodes.dropLast() { try await node.start() }
            try await first.sctl(
                "apps",
                "create",
                "-f",
                first.file("app.json", Self.app("many", image, hosts + ["a.test"]))
            )
            var certificates: [String: String] = [:]
            for host in hosts {
                certificates[host] = try await eventually("\(host) is served") {
                    try await certificate(host, cluster.nodes[1])
                }
            }
            try await late.start()
            for node in [first, late] {
                for host in hosts {
                    // The first one that it serves.
                    let served = try await eventually("\(node.name) serves \(host)") {
                        try await certificate(host, node)
                    }
                    #expect(served == certificates[host])
                }
            }
            // New processes of Caddy, one of them without its files, order nothing.
            try await first.sctl("apps", "delete", "many")
            try await eventually("Caddy has ended") { try await certificate(hosts[0], late) == nil ? true : nil }
            await late.stop()
            TemporaryDirectory.remove("\(late.dataDirectory)/proxy")
            try await late.start()
            try await first.sctl("apps", "create", "-f", "\(first.directory)/app.json")
            for node in cluster.nodes {
                let served = try await eventually("\(node.name) serves again") { try await certificate(hosts[0], node) }
                #expect(served == certificates[hosts[0]])
            }
            #expect(authority.issued() == hosts.count)
            // One authority for private names, too.
            let path = "proxy/storage/pki/authorities/local/root.crt"
            let roots = cluster.nodes.map {
                try? String(contentsOfFile: "\($0.dataDirectory)/\(path)", encoding: .utf8)
            }
            #expect(roots[0] != nil && Set(roots).count == 1)
            try await eventually("\(late.name) serves a private name") {
                try await late.inside(
                    "curl",
                    "-s",
                    "-m",
                    "5",
                    "--cacert",
                    "\(first.dataDirectory)/\(path)",
                    "--connect-to",
                    "::127.0.0.1",
                    "https://a.test/"
                ).output == "many\n" ? true : nil
            }
        }
    }

    @Test func aCertificateOfAPersonReachesAllNodes() async throws {
        try await StellarCluster.with(2, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            let (first, second) = (cluster.nodes[0], cluster.nodes[1])
            try await cluster.form()
            let authority = try await TestAuthority(directory: first.directory)
            let own = try await authority.issue("own", names: ["DNS:*.own.test"], for: .server)
            let other = try await authority.issue("other", names: ["DNS:other.test"], for: .server)
            for (certificate, key) in [
                (other.certificate, other.key), (own.certificate, other.key), (own.key, own.key),
            ] {
                let refused = try await first.run("proxy", "add-cert", "*.own.test", certificate, key)
                #expect(refused.status != 0 && refused.errors.contains("*.own.test"), "\(refused)")
            }
            try await first.sctl("proxy", "add-cert", "*.own.test", own.certificate, own.key)
            try await first.sctl(
                "apps",
                "create",
                "-f",
                first.file("own.json", Self.app("own", image, ["www.own.test"]))
            )
            let line = try #require(
                try String(contentsOfFile: own.certificate, encoding: .utf8).split(separator: "\n").dropLast(2).last
            )
            for isAdded in [true, false] {
                for node in cluster.nodes {
                    try await eventually("\(node.name) serves it: \(isAdded)") {
                        try await certificate("www.own.test", node)?.contains(line) == isAdded ? true : nil
                    }
                    try await expectSecret(own.key, on: node)
                }
                #expect(try await second.run("proxy", "delete-cert", "*.own.test").status == (isAdded ? 0 : 4))
            }
        }
    }

    /// The authority is slow, and refuses at first. Its certificates are so short that each needs a successor at once.
    @Test func anotherNodeRenewsWhenTheOneThatOrderedIsDead() async throws {
        try await StellarCluster.with(2, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            let (first, second) = (cluster.nodes[0], cluster.nodes[1])
            let authority = try await Pebble(cluster, names: ["shop.org": first.address], validity: 45, isLimited: true)
            defer { authority.stop() }
            first.flags = ["--proxy-acme-directory", authority.directory, "--proxy-acme-roots", authority.roots]
            second.flags = first.flags + ["--peer", first.address]
            try await first.start()
            try await first.sctl("apps", "create", "-f", first.file("shop.json", Self.app("shop", image)))
            try await eventually("the refusal is known") {
                try await first.sctl("proxy", "certs").contains("rateLimited") ? true : nil
            }
            try authority.endLimit()
            let ordered = try await eventually("it has a certificate", within: .seconds(200)) {
                try await certificate("shop.org", first)
            }
            try await second.start()
            try await eventually("the second node serves the host") { try await certificate("shop.org", second) }
            try await first.unplug()
            try await authority.point("shop.org", to: second.address)
            let issued = authority.issued()
            try await eventually("it has the next one", within: .seconds(200), every: .seconds(1)) {
                try await certificate("shop.org", second) ?? ordered != ordered && authority.issued() > issued
                    ? true : nil
            }
            let keys = try await ChildProcess.check(
                "find",
                ["\(second.dataDirectory)/proxy/storage", "-name", "*.key"]
            )
            #expect(keys.contains("shop.org.key") && keys.contains("/users/"))
            for key in keys.split(separator: "\n") { try await expectSecret(String(key), on: second) }
        }
    }

    /// No log, backup or response of a node has the private key of a file.
    private func expectSecret(_ path: String, on node: StellarCluster.Node) async throws {
        // Some characters of it that no format escapes.
        let lines = try String(contentsOfFile: path, encoding: .utf8).split(separator: "\n").filter {
            !$0.hasPrefix("-")
        }
        let part = try #require(lines.flatMap { $0.split { "/+".contains($0) } }.max { $0.count < $1.count })
        let backup = try StoreBackup.decode(
            Array(try await node.datastore { try await $0.backup() }),
            keys: StorageKeys(ofDatabase: "\(node.dataDirectory)/stellar.db").all
        )
        var texts = [node.logged()] + backup.map { String(decoding: $0.value ?? [], as: UTF8.self) }
        texts.append((try? String(contentsOfFile: "\(node.dataDirectory)/proxy/logs/caddy.log", encoding: .utf8)) ?? "")
        for verb in ["config", "certs", "status"] { texts.append(try await node.sctl("-o", "json", "proxy", verb)) }
        #expect(!texts.contains { $0.contains(part) }, "\(path)")
    }

    /// The certificate that a node serves for a host, in PEM; nil for none.
    private func certificate(_ host: String, _ node: StellarCluster.Node) async throws -> String? {
        let text = try await node.request("https://\(host)/", "-m", "10", "-o", "/dev/null", "-w", "%{certs}")
        return text.contains("BEGIN CERTIFICATE") ? text : nil
    }

    private static func app(_ name: String, _ image: String, _ hosts: [String]? = nil) -> String {
        let endpoints = (hosts ?? ["\(name).org"]).map { host in
            #"""
            {"service": "http", "protocol": "http", "host": "\#(host)", "port": 8080, "config": {"tls": true}}
            """#
        }
        let script = "mkdir /tmp/www && echo \(name) > /tmp/www/index.html && exec httpd -f -p 8080 -h /tmp/www"
        return """
            {"name": "\(name)", "services": [{
                "name": "page", "image": "\(image)", "stop_grace_period": "200ms",
                "process": {"args": ["sh", "-c", "\(script)"]},
                "endpoints": [\(endpoints.joined(separator: ","))]
            }]}
            """
    }
}

/// pebble in the hub of a cluster, with a nameserver for the names that it checks.
private struct Pebble {
    /// The URL of its ACME directory.
    let directory: String
    /// Who signed its own certificate.
    let roots: String
    private let processes: [BackgroundProcess]
    private let cluster: StellarCluster
    private static let hub = "10.77.0.254"

    /// - Parameters:
    ///   - names: their addresses. All others have the hub's, where nobody listens.
    ///   - validity: of its certificates, in seconds.
    ///   - isLimited: it responds slowly, and refuses orders until ``endLimit()``.
    init(
        _ cluster: StellarCluster,
        names: [String: String],
        validity: Int = 90 * 86_400,
        isLimited: Bool = false
    ) async throws {
        let (folder, hub) = (cluster.directory, Self.hub)
        let authority = try await TestAuthority(directory: folder, name: "pebble-ca")
        let own = try await authority.issue("pebble", names: ["IP:\(hub)"], for: .server)
        let settings = """
            {"pebble": {"listenAddress": "\(hub):14000", "managementListenAddress": "\(hub):15000",
                "certificate": "\(own.certificate)", "privateKey": "\(own.key)",
                "certificateValidityPeriod": \(validity), "httpPort": 80, "tlsPort": 443}}
            """
        try TemporaryDirectory.write(settings.utf8, to: "\(folder)/pebble.json")
        func start(_ program: String, _ arguments: [String]) throws -> BackgroundProcess {
            let command = ["--net=/run/netns/\(cluster.hub)", program] + arguments
            // Without them it waits up to 15 seconds before a check, and refuses one request of twenty.
            let environment = ["PEBBLE_VA_NOSLEEP": "1", "PEBBLE_WFE_NONCEREJECT": "0"]
            return try BackgroundProcess(
                "nsenter",
                command,
                log: "\(folder)/\(program.split(separator: "/").last ?? "").log",
                environment: environment
            )
        }
        let none = ["-http01", "", "-https01", "", "-tlsalpn01", ""]
        let answers = ["-dns01", "\(hub):8053", "-management", "\(hub):8055", "-defaultIPv4", hub, "-defaultIPv6", ""]
        let limit = ["limit", "\(hub):14001", "https://\(hub):14000", own.certificate, own.key, "\(folder)/unlimited"]
        let front = isLimited ? [try start(await WebApp.program(), limit)] : []
        processes =
            front + [
                try start("pebble-challtestsrv", none + answers),
                try start("pebble", ["-config", "\(folder)/pebble.json", "-dnsserver", "\(hub):8053"]),
            ]
        (directory, roots) = ("https://\(hub):\(isLimited ? 14001 : 14000)/dir", authority.certificate)
        self.cluster = cluster
        let ask = ["--net=/run/netns/\(cluster.hub)", "curl", "-sf", "--cacert", roots, directory]
        try await eventually("pebble answers") { try await ChildProcess.run("nsenter", ask).status == 0 ? true : nil }
        for (name, address) in names { try await point(name, to: address) }
    }

    func point(_ name: String, to address: String) async throws {
        let record = #"{"host": "\#(name)", "addresses": ["\#(address)"]}"#
        for verb in ["clear-a", "add-a"] {
            let command = [
                "--net=/run/netns/\(cluster.hub)", "curl", "-sf", "-d", record, "http://\(Self.hub):8055/\(verb)",
            ]
            try await ChildProcess.check("nsenter", command)
        }
    }

    func endLimit() throws { try TemporaryDirectory.write([], to: "\(cluster.directory)/unlimited") }

    /// How many certificates it has issued.
    func issued() -> Int {
        let text = (try? String(contentsOfFile: "\(cluster.directory)/pebble.log", encoding: .utf8)) ?? ""
        return text.split(separator: "\n").count { $0.contains("Issued certificate serial") }
    }

    func stop() {
        for process in processes { process.kill() }
    }
}
