import StellarCore
import StellarRPC
import Testing

@testable import StellarDaemon
@testable import StellarPeers
@testable import StellarSystem

/// Tests which callers the admission window applies to.
struct NearbyHostsTests {
    private static let own: [AddressDetection.Candidate] = [
        .init(interface: "lo", address: IPv4Address(127, 0, 0, 1), prefixLength: 8),
        .init(interface: "eth0", address: IPv4Address(10, 0, 0, 1), prefixLength: 24),
        .init(interface: "own0", address: IPv4Address(172, 16, 0, 1), prefixLength: 22),
        .init(interface: "podman0", address: IPv4Address(10, 88, 0, 1), prefixLength: 16),
        .init(interface: "other0", address: IPv4Address(10, 99, 0, 1), prefixLength: 16),
    ]

    @Test(
        arguments: [
            ("10.0.0.2", "10.0.0.1", true), ("10.0.1.2", "10.0.0.1", false),
            ("[::ffff:10.0.0.2]", "[::ffff:10.0.0.1]", true),
            // Local users, and containers on the host network.
            ("10.0.0.1", "10.0.0.1", false),
            ("127.0.0.2", "10.0.0.1", false), ("127.0.0.2", "127.0.0.1", false),
            // Containers: ours, those of a known engine, and those of an unknown one.
            ("172.16.0.2", "172.16.0.1", false), ("10.88.0.2", "10.88.0.1", false),
            ("10.99.0.2", "10.0.0.1", false),
        ] as [(String, String, Bool)]
    )
    func windowAppliesOnlyToLocalSubnet(client: String, server: String, isNear: Bool) {
        let caller = Caller.tls(
            .init(client: "\(client):41000", server: "\(server):9000"),
            certificate: nil
        )
        #expect(NearbyHosts.contain(caller, of: Self.own, excluding: "own0", nodes: []) == isNear)
        #expect(!NearbyHosts.contain(caller, of: Self.own, excluding: "own0", nodes: [caller.address]))
    }

    @Test(arguments: [
        ("10.0.0.2", "10.0.0.1", true), ("172.31.0.2", "172.31.0.1", true), ("192.168.1.2", "192.168.1.1", true),
        ("172.32.0.2", "172.32.0.1", false), ("100.64.0.2", "100.64.0.1", false), ("203.0.113.2", "10.0.0.1", false),
        ("10.0.0.2", "203.0.113.1", false), ("[fd00::2]", "[fd00::1]", false),
    ])
    func theInitialWindowNeedsPrivateAddressesAtBothEnds(client: String, server: String, isPrivate: Bool) {
        let caller = Caller.tcp(.init(client: "\(client):41000", server: "\(server):9000"))
        #expect(NearbyHosts.usesPrivateAddresses(caller) == isPrivate)
    }
}
