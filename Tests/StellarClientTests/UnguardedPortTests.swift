import StellarCore
import Testing

@testable import StellarClient

struct UnguardedPortTests {
    private func app(_ port: String, _ change: (inout Endpoint.HTTP) -> Void) throws -> App {
        var http = Endpoint.HTTP()
        change(&http)
        var service = Service(name: "web", image: "web")
        service.endpoints = [Endpoint(service: "http", protocol: .http, host: "shop.test", port: 80, http: http)]
        service.ports = [try PublishedPort.parse(port)]
        return App(name: "shop", services: [service])
    }

    private func password(_ http: inout Endpoint.HTTP) { http.users = ["me": "hash"] }

    @Test(arguments: [
        ("8080:80", true), ("10.0.0.1:8080:80", true), ("8079-8081:79-81", true), ("127.0.0.1:8080:80", false),
        ("8080:81", false), ("8080:80/udp", false),
    ])
    func aPortThatReachesAProtectedEndpointIsARisk(port: String, isRisk: Bool) throws {
        for new in [try app(port, password), try app(port) { $0.allowedNetworks = ["10.0.0.0/8"] }] {
            let risks = DeployRisk.portsAroundProxy(of: new, since: nil)
            #expect(risks.count == (isRisk ? 1 : 0))
            #expect(risks.allSatisfy { $0.kind.isExposure && $0.message.contains("port 8080 of web") })
        }
    }

    @Test func itIsAskedOnlyWhenItFirstArises() throws {
        let (open, protected) = (try app("8080:80") { _ in }, try app("8080:80", password))
        let (local, everyone) = (
            try app("10.0.0.1:8080:80", password), try app("8080:80") { $0.allowedNetworks = ["0.0.0.0/0"] }
        )
        for (old, new, count) in [
            (open, protected, 1), (local, protected, 1), (protected, protected, 0), (protected, local, 0),
            (open, everyone, 0),
        ] {
            #expect(DeployRisk.portsAroundProxy(of: new, since: old).count == count)
        }
    }
}
