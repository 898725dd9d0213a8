import StellarCore
import Testing

@testable import StellarSimulator

/// The checks of a growing cluster notice when a rule is broken.
struct GrowthChecksTests {
    private static func complaint(of check: () throws -> Void) -> String {
        do { try check() } catch { return (error as? GrowthChecks.Violation)?.text ?? "\(error)" }
        return ""
    }

    @Test func strayPortsAndReplicasAreNoticed() async throws {
        let found = try await ClusterSimulation.with(1) { cluster in
            try cluster.deploy("v1", #""ports": ["8123:80"]"#)
            var checks = GrowthChecks(cluster)
            checks.sites = Array(repeating: GrowthChecks.internet, count: 3)
            checks.read(["web": .init(kind: .stateless, port: .init(number: 8123, scope: .standard))], of: "shop")
            checks.read("Port 8123 of shop.web becomes public on n0, n1.")
            let unannounced = Self.complaint(of: checks.checkPorts)
            checks.sites[2] = 1
            return [unannounced, Self.complaint(of: checks.checkPorts), Self.complaint(of: checks.checkSites)]
        }
        #expect(found[0] == "port 8123 of shop.web became public on n2 unannounced")
        #expect(found[1] == "port 8123 is open on n2, where shop.web may not run")
        #expect(found[2].hasSuffix("left its site for n2"))
    }
}
