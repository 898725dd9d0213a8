import FoundationEssentials
import Glibc
import StellarAPI
import StellarStore
import StellarTestKit
import Testing

/// Orders certificates for public host names from Pebble, a test CA that validates names as Let's Encrypt does.
@Suite(
    .tags(.full, .soakNewest),
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox, .caddy, .pebble, .memberlist),
    .timeLimit(.minutes(10))
)
struct CertificateOrderTests {
    @Test func publicHostNameGetsCertificate() async throws {
        try await StellarCluster.with(1, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            let node = cluster.nodes[0]
            let authority = try await Pebble(cluster, names: ["shop.org": node.address])
            defer { authority.stop() }
            node.flags = ["--proxy-acme-directory", authority.directory, "--proxy-acme-roots", authority.roots]
            try await node.start()
            // Another app's wildcard serves the name first, with the internal CA.
            let wildcard = Self.app("wild", image, ["*.org"]).replacing(#""tls": true"#, with: #""tls": "internal""#)
            try await node.sctl("apps", "create", "-f", node.file("wild.json", wildcard))
            try await eventually("the wildcard is served") { try await node.request("https://shop.org/") == "wild" }
            // One host name resolves to the node. The other resolves to an address with no listener.
            for name in ["shop", "lost"] {
                try await node.sctl("apps", "create", "-f", node.file("\(name).json", Self.app(name, image)))
            }
            try await eventually("the page is served") {
                try await node.request("https://shop.org/") == "shop"
            }
            try await eventually("the public CA's certificate is served") {
                try await node.inside("curl", "-skv", "-m", "5", "--connect-to", "::127.0.0.1", "https://shop.org/")
                    .errors.contains("Pebble")
            }
            try await eventually("the failure is known") {
                _ = try await node.request("https://lost.org/", "-m", "5")
                return try await node.run("cluster", "health").errors.contains("no certificate: validation failed")
            }
            let list = try await node.sctl("proxy", "list", "--certs").split(separator: "\n").map(String.init)
            #expect(list.count == 3 && list[1].hasPrefix("lost.org ") && list[1].contains("none yet"), "\(list)")
            #expect(list.last?.hasPrefix("shop.org ") == true && list.last?.contains("Pebble") == true, "\(list)")
        }
    }

    /// The CA's challenges all reach one node, whichever node placed the order. A node that joins later orders nothing.
    @Test func nodesShareOneCertificatePerHostName() async throws {
        try await StellarCluster.with(3, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            let (first, late) = (cluster.nodes[0], cluster.nodes[2])
            let hosts = ["one.org", "two.org", "three.org", "four.org"]
            let names = Dictionary(uniqueKeysWithValues: hosts.map { ($0, first.address) })
            let authority = try await Pebble(cluster, names: names)
            defer { authority.stop() }
            for node in cluster.nodes {
                node.flags = ["--proxy-acme-directory", authority.directory, "--proxy-acme-roots", authority.roots]
                if node !== first { node.flags += ["--peer", first.address] }
            }
            for node in cluster.nodes.dropLast() { try await node.start() }
            try await eventually("the second node has joined") { try await first.listed().count == 2 }
            try await cluster.settle()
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
            try await late.start(approvedBy: first)
            for node in [first, late] {
                for host in hosts {
                    // Check the first certificate that the node serves.
                    let served = try await eventually("\(node.name) serves \(host)") {
                        try await certificate(host, node)
                    }
                    #expect(served == certificates[host])
                }
            }
            // Restarted Caddy processes order nothing, even the one that lost its files.
            try await first.sctl("apps", "delete", "many")
            try await eventually("Caddy has ended") { try await certificate(hosts[0], late) == nil }
            await late.stop()
            TemporaryDirectory.remove("\(late.dataDirectory)/proxy")
            try await late.start()
            try await first.sctl("apps", "create", "-f", "\(first.directory)/app.json")
            for node in cluster.nodes {
                let served = try await eventually("\(node.name) serves again") { try await certificate(hosts[0], node) }
                #expect(served == certificates[hosts[0]])
            }
            #expect(authority.issued() == hosts.count)
            // The nodes also share one CA for private host names.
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
                ).output == "many\n"
            }
        }
    }

    @Test func uploadedCertificateReachesAllNodes() async throws {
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
                        try await certificate("www.own.test", node)?.contains(line) == isAdded
                    }
                    try await expectSecret(own.key, on: node)
                }
                try await expectEqual(second.run("proxy", "delete-cert", "*.own.test").status, (isAdded ? 0 : 4))
            }
        }
    }

    /// The CA is slow and rejects orders at first. Its certificates are so short-lived that each is due for renewal
    /// immediately.
    @Test func anotherNodeRenewsWhenOrderingNodeIsDown() async throws {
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
                try await first.sctl("proxy", "list", "--certs").contains("rateLimited")
            }
            try authority.endLimit()
            let ordered = try await eventually("it has a certificate", within: .seconds(200)) {
                try await certificate("shop.org", first)
            }
            try await second.start(approvedBy: first)
            // A handshake without a certificate waits until no order is due, and here a renewal is always due.
            let search = ["\(second.dataDirectory)/proxy/storage", "-name", "shop.org.crt"]
            try await eventually("the certificate reaches the second node") {
                try await ChildProcess.run("find", search).output.isEmpty ? nil : true
            }
            try await eventually("the second node serves the host") { try await certificate("shop.org", second) }
            try await first.unplug()
            try await authority.point("shop.org", to: second.address)
            let issued = authority.issued()
            try await eventually("it has the next one", within: .seconds(200), every: .seconds(1)) {
                try await certificate("shop.org", second) ?? ordered != ordered && authority.issued() > issued
            }
            let keys = try await ChildProcess.check(
                "find",
                ["\(second.dataDirectory)/proxy/storage", "-name", "*.key"]
            )
            #expect(keys.contains("shop.org.key") && keys.contains("/users/"))
            for key in keys.split(separator: "\n") { try await expectSecret(String(key), on: second) }
        }
    }

    /// Both nodes have visitors when the CA asks for an early renewal.
    @Test(.tags(.needsNewest), .enabled(if: NewestPrograms.directory != nil, "needs STELLAR_NEWEST"))
    func oneNodeRenewsEarly() async throws {
        let pebble = try #require(NewestPrograms.directory) + "/usr/libexec/pebble"
        try await StellarCluster.with(2, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            let (first, second) = (cluster.nodes[0], cluster.nodes[1])
            let authority = try await Pebble(cluster, names: ["shop.org": first.address], program: pebble)
            defer { authority.stop() }
            first.flags = ["--proxy-acme-directory", authority.directory, "--proxy-acme-roots", authority.roots]
            second.flags = first.flags + ["--peer", first.address]
            for node in cluster.nodes { try await node.start() }
            try await cluster.seeEachOther()
            try await cluster.settle()
            try await first.sctl("apps", "create", "-f", first.file("shop.json", Self.app("shop", image)))
            func common() async throws -> String? {
                async let other = certificate("shop.org", second)
                let own = try await certificate("shop.org", first)
                return try await other == own ? own : nil
            }
            let old = try await eventually("both nodes serve the host", within: .seconds(200)) { try await common() }
            let issued = authority.issued()

            // Caddy would ask the CA again in six hours. It reads that time from the storage after a restart.
            try await authority.requestRenewal(of: old)
            let edit = #"s/"_retryAfter": *"[^"]*"/"_retryAfter": "\#((Date() + 12).formatted(.iso8601))"/"#
            // A running daemon could replace these files during the edit, with the other node's.
            for node in cluster.nodes { node.daemon?.signal(SIGSTOP) }
            for node in cluster.nodes {
                let search = ["\(node.dataDirectory)/proxy/storage/certificates", "-name", "shop.org.json"]
                try await ChildProcess.check("find", search + ["-exec", "sed", "-i", edit, "{}", "+"])
                let pid = try String(contentsOfFile: "\(node.stateDirectory)/proxy/caddy.pid", encoding: .utf8)
                try await ChildProcess.check("kill", [String(pid.prefix { $0 != " " })])
            }
            for node in cluster.nodes { node.daemon?.signal(SIGCONT) }
            try await eventually("both nodes serve the next certificate", within: .seconds(200)) {
                try await common() ?? old != old
            }
            #expect(authority.issued() == issued + 1)
        }
    }

    /// Checks that the private key in a file appears in no log, store entry or response of the node.
    private func expectSecret(_ path: String, on node: StellarCluster.Node) async throws {
        // Search for a part of the key that no output format escapes.
        let lines = try String(contentsOfFile: path, encoding: .utf8).split(separator: "\n").filter {
            !$0.hasPrefix("-")
        }
        let part = try #require(lines.flatMap { $0.split { "/+".contains($0) } }.max { $0.count < $1.count })
        let entries = try await node.storeEntries()
        #expect(entries.contains { $0.key.bucket == StoreBucket.proxy })
        var texts = [node.logged()] + entries.map { String(decoding: $0.value ?? [], as: UTF8.self) }
        texts.append((try? String(contentsOfFile: "\(node.dataDirectory)/proxy/logs/caddy.log", encoding: .utf8)) ?? "")
        texts.append(try await node.sctl("-o", "json", "proxy", "config"))
        for flag in ["--status", "--certs"] { texts.append(try await node.sctl("-o", "json", "proxy", "list", flag)) }
        #expect(!texts.contains { $0.contains(part) }, "\(path)")
    }

    /// The PEM certificate that a node serves for a host name, or nil if there is none.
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
