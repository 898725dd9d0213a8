import FoundationEssentials
import StellarCore
import StellarRPC
import StellarTestKit
import Testing

@testable import StellarDaemon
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
