import StellarCore
import StellarNet
import StellarPlanning
import StellarSystem
import StellarTestKit
import Testing

@testable import StellarProxy
@testable import StellarState

struct VisitorListTests {
    private let friend = IPv4Address(172, 16, 0, 2)
    private let stranger = IPv4Address(172, 16, 0, 3)

    /// Each app serves `APP.test` to private networks, and `APP.example.com` to the address 10.0.0.1.
    private func list(checking: Set<String>, hasFriend: Bool = true) -> VisitorList {
        let apps = ["new", "old"].map { name in
            var restricted = Endpoint.HTTP()
            restricted.allowedNetworks = ["10.0.0.1"]
            var service = Service(name: "web", image: "web", replicas: 0)
            service.endpoints = [
                Endpoint(service: "http", protocol: .http, host: "\(name).test", port: 80, http: .init()),
                Endpoint(service: "http", protocol: .http, host: "\(name).example.com", port: 80, http: restricted),
            ]
            return App(name: name, services: [service])
        }
        let topology = NetworkTopology(revisions: apps.map { [$0] })
        var containers = [stranger: topology.access(to: ["elsewhere"])]
        if hasFriend { containers[friend] = topology.apps["new"]?["web"]?.access }
        return VisitorList(
            ProxyRoutes(apps.map { DesiredApp(app: $0, assignment: Assignment(), createdAt: 1) }),
            checking: checking,
            containers: containers,
            topology: topology,
            detouredFrom: ["10.0.0.1"]
        )
    }

    @Test func onlyAppsThatWereDeployedAgainLockContainersOut() async throws {
        try await TemporaryDirectory.with { directory in
            let process = CaddyProcess(stateDirectory: directory, dataDirectory: directory)
            func admitted(_ path: String) -> [IPv4Address] {
                ((try? Disk.names(in: "\(directory)/visitors/\(path)")) ?? []).compactMap { IPv4Address($0) }.sorted()
            }
            func allowList(_ app: String) -> String { "allowed/=\(ProxyPlace(host: "\(app).example.com").key)" }
            var files = VisitorFiles(process: process)

            try files.write(list(checking: []).entries)
            #expect(!list(checking: []).needsDetour)
            #expect(admitted("private/new.test") == [friend, stranger] && admitted(allowList("old")).isEmpty)

            try files.write(list(checking: ["new"]).entries)
            #expect(list(checking: ["new"]).needsDetour)
            #expect(admitted("private/new.test") == [friend] && admitted(allowList("new")) == [friend])
            // Without the detour, they would have arrived at another node with this node's address.
            #expect(
                admitted("private/old.test") == [friend, stranger] && admitted(allowList("old")) == [friend, stranger]
            )

            var restarted = VisitorFiles(process: process)
            try restarted.write(list(checking: ["new"], hasFriend: false).entries)
            #expect(admitted("private/new.test").isEmpty && admitted("containers") == [stranger])
        }
    }
}
