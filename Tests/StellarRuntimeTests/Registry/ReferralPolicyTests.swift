import StellarCore
import Testing

@testable import StellarRuntime

struct ReferralPolicyTests {
    private static let targets = [
        "203.0.113.9", "2001:db8::9", "192.168.1.9", "100.64.0.9", "fd00::9", "::ffff:10.0.0.9", "172.16.0.9",
        "127.0.0.1",
        "169.254.169.254", "::1",
    ]

    @Test(arguments: [
        ("203.0.113.1", 2), ("10.0.0.1", 6), ("127.0.0.1", 6),
        // A public name can resolve to one of the registry's own containers.
        ("172.16.0.1", 2), ("::ffff:172.16.0.1", 2),
    ])
    func aRegistryLeadsOnlyToItsOwnScope(registry: String, allowed: Int) throws {
        let policy = ReferralPolicy(containerNetwork: IPv4Subnet("172.16.0.0/12"))
        var endpoint = RegistryEndpoint(base: "https://registry.example/v2", capabilities: [])
        #expect(policy.check(for: endpoint, isHome: true)?(registry) == true)
        let check = try #require(policy.check(for: endpoint, isHome: false))
        #expect(Self.targets.filter(check) == Array(Self.targets.prefix(allowed)))
        endpoint.isConfigured = true
        #expect(policy.check(for: endpoint, isHome: false) == nil)
    }
}
