import Logging
import StellarCore
import Testing

@testable import StellarNet

struct PolicyFirewallTests {
    /// Refuses the first transactions that have rules for client addresses.
    private actor Kernel {
        var failures: Int
        var carriesAddresses = false

        init(failures: Int) { self.failures = failures }

        func run(_ commands: [String]) throws -> String {
            if commands.contains(where: { $0.contains("snat") }) {
                failures -= 1
                guard failures < 0 else { throw StellarError(.internalError, "out of memory") }
                carriesAddresses = true
            }
            return "iifgroup 1 drop\n"
        }
    }

    @Test(arguments: [1, 2, 100]) func clientAddressesReturnAfterAnError(failures: Int) async throws {
        let kernel = Kernel(failures: failures)
        let firewall = PolicyFirewall(bridge: "test0", logger: Logger(label: "test"), watch: FirewallWatch { 1 }) {
            try await kernel.run($0)
        }
        try await firewall.apply(
            NetworkPolicy(subnet: IPv4Subnet.parse("172.16.0.0/22"), otherSubnets: [], containers: [:])
        )
        let atOnce = await kernel.carriesAddresses
        let wasMissing = try await firewall.repair()
        let afterRepair = await kernel.carriesAddresses
        #expect(atOnce == (failures == 1))
        #expect(afterRepair == (failures <= 2))
        #expect(!wasMissing)
    }
}
