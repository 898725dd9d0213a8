import FoundationEssentials
import StellarCore
import StellarNet
import StellarPlanning
import StellarRPC
import StellarTestKit
import Testing

@testable import StellarProxy
@testable import StellarState
@testable import StellarSystem

/// Tests reading certificates and errors from Caddy's files.
struct HostCertificateTests {
    private func routes(_ hosts: [String]) -> ProxyRoutes {
        var service = Service(name: "web", image: "i")
        var http = Endpoint.HTTP()
        http.tls = true
        service.endpoints = hosts.map { Endpoint(service: "http", protocol: .http, host: $0, port: 80, http: http) }
        var assignment = Assignment()
        assignment[ContainerID(app: "a", service: "web", replica: 0)] = "n"
        return ProxyRoutes([
            DesiredApp(app: App(name: "a", services: [service]), assignment: assignment, createdAt: 1)
        ])
    }

    @Test func splitDNSNeedsNATAndProofOfTheName() throws {
        var settings = NodeProxy.Settings(httpPort: 80, httpsPort: 443, trustedProxies: [], authority: ACMEAuthority())
        var served = routes(["shop.org", "api.github.com", "own.org", "*.blog.org"])
        served.use(added: ["own.org": "/own.pem"])
        let split = try #require(SplitDNS(localAddresses: ["2001:db8::7", "192.168.0.7"], settings: settings))
        let node = IPv4Address(192, 168, 0, 7)
        let expected: [String: Zone.ProxiedHost] = [
            "shop.org": .init(address: node), "ada.blog.org": .init(address: node),
            "own.org": .init(address: node, app: "a"),
        ]
        let issued = ["shop.org", "ada.blog.org", "removed.org"]
        #expect(split.hosts(in: served, issued: issued, destinations: [:]) == expected)
        let moved = split.hosts(in: served, issued: issued, destinations: ["shop.org": .elsewhere])
        #expect(moved.keys.sorted() == ["ada.blog.org", "own.org"])
        let names = SplitDNS.namesToResolve(in: served, issued: issued)
        #expect(names == ["shop.org", "api.github.com", "own.org", "ada.blog.org"])
        let proven = split.hosts(in: served, issued: [], destinations: ["own.org": .router, "removed.org": .router])
        #expect(proven == ["own.org": Zone.ProxiedHost(address: node)])
        #expect(SplitDNS(localAddresses: ["10.0.0.7", "203.0.113.7"], settings: settings) == nil)
        settings.trustedProxies = ["10.0.0.0/8"]
        #expect(SplitDNS(localAddresses: ["10.0.0.7"], settings: settings) == nil)
    }

    @Test func onlyValidCertificatesCountAsIssued() async throws {
        try await TemporaryDirectory.with { folder in
            for name in ["a.org", "empty.org"] { try Disk.makeDirectory("\(folder)/\(name)") }
            let certificate = try CertificateAuthority.make(name: "a.org").certificate
            try TemporaryDirectory.write(certificate.utf8, to: "\(folder)/a.org/a.org.crt")
            var names = IssuedNames()
            let valid = names.read(in: folder, now: 1)
            let expired = names.read(in: folder, now: .max)
            #expect(valid == ["a.org"] && expired.isEmpty)
        }
    }

    @Test func publicDNSProvesANameThatPointsToANodesRouter() async {
        let records: [String: Set<String>] = [
            "home.org": ["203.0.113.7"], "direct.org": ["203.0.113.8"], "moved.org": ["198.51.100.1"],
        ]
        var nodes = [
            NodeAddresses(local: ["192.168.0.7"], public: ["203.0.113.7"], apiPort: 9000),
            NodeAddresses(local: ["203.0.113.8"], public: ["203.0.113.8"], apiPort: 9000),
        ]
        func destinations(_ nodes: [NodeAddresses]) async -> [String: SplitDNS.Destination] {
            await SplitDNS.destinations(
                of: ["home.org", "direct.org", "moved.org", "slow.org", "unknown.org"],
                nodes: nodes,
                previous: ["moved.org": .router, "slow.org": .router],
                resolve: { records[$0] ?? [] }
            )
        }
        await expectEqual(destinations(nodes), ["home.org": .router, "slow.org": .router, "moved.org": .elsewhere])
        // The other address may belong to this node's router.
        nodes.append(NodeAddresses(local: ["192.168.1.7"], public: [], apiPort: 9000))
        await expectEqual(destinations(nodes), ["home.org": .router, "slow.org": .router])
    }

    private func failure(_ host: String, at time: Double, _ reason: String) -> String {
        #"{"level":"error","ts":\#(time),"logger":"tls.obtain","msg":"could not get certificate from issuer","#
            + #""identifier":"\#(host)","issuer":"ca","error":"\#(reason)"}"#
    }

    @Test func newLogErrorsAreReportedOnce() async throws {
        try await TemporaryDirectory.with { folder in
            let path = "\(folder)/caddy.log"
            var log = CaddyLog(directory: folder)
            var lines = [failure("old.org", at: 1, "before the daemon")]
            try TemporaryDirectory.write(lines.joined(separator: "\n").utf8, to: path)
            #expect(log.news().isEmpty)
            let request = #"{"level":"error","ts":2.5,"logger":"http.log.error","msg":"a request"}"#
            let challenge = #"{"level":"error","ts":2.6,"logger":"http","msg":"of a stranger"}"#
            lines += [
                failure("new.org", at: 2, "why"), request, challenge, #"{"level":"warn","ts":3,"msg":"careful"}"#,
            ]
            try TemporaryDirectory.write(lines.joined(separator: "\n").utf8, to: path)
            #expect(log.news().map(\.host) == ["new.org"])
            #expect(log.news().isEmpty)
            // The log was rotated.
            try TemporaryDirectory.write(failure("next.org", at: 4, "why").utf8, to: path)
            #expect(log.news().map(\.error) == ["why"])
        }
    }

    @Test(arguments: [#""error":"10.0.0.9 refused""#, #""problem":{"detail":"10.0.0.9 refused"}"#])
    func failedChallengeExplainsTheOrder(field: String) async throws {
        try await TemporaryDirectory.with { folder in
            try Disk.makeDirectory("\(folder)/logs")
            let challenge = #"{"level":"error","ts":1,"msg":"challenge failed","identifier":"a.org",\#(field)}"#
            func problem(_ error: String, at time: Double) throws -> String {
                let log = challenge + "\n" + failure("a.org", at: time, error)
                try TemporaryDirectory.write(log.utf8, to: "\(folder)/logs/caddy.log")
                return HostCertificate.problem(routes(["a.org"]), in: folder) ?? ""
            }
            let first = try problem("[a.org] solving challenges: a.org: no solvers available", at: 2)
            #expect(first.contains("10.0.0.9 refused") && !first.contains("solvers"))
            let limited = try problem("rateLimited", at: 900)
            #expect(limited.contains("10.0.0.9 refused") && limited.contains("rateLimited"))
            let unrelated = try problem("timeout", at: 9000)
            #expect(unrelated == "a.org has no certificate: timeout")
        }
    }

    @Test func missingCertificateReportsLatestOrderFailure() async throws {
        try await TemporaryDirectory.with { folder in
            let routes = routes(["shop.org", "new.org", "*.open.org"])
            #expect(HostCertificate.problem(routes, in: folder) == nil)
            let authority = try await TestAuthority(directory: folder, name: "authority")
            let issued = try await authority.issue("shop.org", names: ["DNS:shop.org"], for: .server)
            let place = "\(folder)/storage/certificates/ca/shop.org"
            try FileManager.default.createDirectory(atPath: place, withIntermediateDirectories: true)
            try FileManager.default.copyItem(atPath: issued.certificate, toPath: "\(place)/shop.org.crt")

            let log = [
                "no JSON", failure("shop.org", at: 5.5, "before"), failure("x.open.org", at: 6, "a stranger's name"),
                failure("old.org", at: 6, "of no app"), failure("new.org", at: 7, "first"),
                failure("new.org", at: 8, "second"),
            ]
            try Disk.makeDirectory("\(folder)/logs")
            try TemporaryDirectory.write(log.joined(separator: "\n").utf8, to: "\(folder)/logs/caddy.log")
            #expect(HostCertificate.problem(routes, in: folder) == "new.org has no certificate: second")
            let list = HostCertificate.list(routes, in: folder)
            #expect(list.map(\.host) == ["new.org", "shop.org", "x.open.org"])
            #expect(list.map(\.problem) == ["second", nil, "a stranger's name"])
            let file = list.first { $0.host == "shop.org" }?.file
            #expect(file?.issuer == "CN=Test authority authority" && file?.expiry ?? 0 > 1_700_000_000)
        }
    }
}
