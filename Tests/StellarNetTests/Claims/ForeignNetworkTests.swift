import StellarCore
import StellarTestKit
import Testing

@testable import StellarNet

/// Tests detection of the host's own ranges inside the cluster network.
struct ForeignNetworkTests {
    /// - Parameter network: The cluster network.
    private func found(_ address: String, in network: String) throws -> [String] {
        let (host, prefix) = (address.prefix { $0 != "/" }, address.drop { $0 != "/" }.dropFirst())
        let item = InterfaceAddress(
            link: 2,
            address: try #require(IPv4Address(String(host))),
            prefixLength: try #require(Int(prefix))
        )
        return ForeignNetwork.all(
            in: try #require(IPv4Subnet(network)),
            links: [2: "eth0"],
            addresses: [item],
            routes: [],
            own: ["stellar0"]
        ).map(\.description)
    }

    @Test func hostSubnetInsideClusterNetworkIsForeign() throws {
        try expectEqual(found("172.17.0.1/16", in: "172.16.0.0/12"), ["172.17.0.0/16 (eth0)"])
        try expectEqual(found("192.168.1.5/24", in: "172.16.0.0/12"), [])
    }

    /// On a wider subnet, only the host's own address is known to be in use.
    @Test func onlyHostAddressIsForeignOnAWiderSubnet() throws {
        try expectEqual(found("10.1.2.3/8", in: "10.1.0.0/16"), ["10.1.2.3/32 (eth0)"])
        try expectEqual(found("10.2.2.3/8", in: "10.1.0.0/16"), [])
    }
}
