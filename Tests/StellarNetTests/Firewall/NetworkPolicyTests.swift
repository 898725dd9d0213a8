import StellarCore
import Testing

@testable import StellarNet

@Suite struct NetworkPolicyTests {
    private func tables(withOtherSubnets others: [String]) throws -> [NFTable] {
        NetworkPolicy(
            subnet: try IPv4Subnet.parse("172.16.0.0/22"),
            otherSubnets: try others.map { try IPv4Subnet.parse($0) },
            containers: [IPv4Address(172, 16, 0, 2): NetworkAccess(networks: ["own"])]
        ).tables(bridge: "test0")
    }

    @Test func aJoinChangesOnlyAddressSets() throws {
        let changes = try AddressSetChange.changes(
            from: tables(withOtherSubnets: []),
            to: tables(withOtherSubnets: ["172.16.4.0/22"])
        )
        #expect(
            changes?.map { "\($0.set) \($0.address)" }.sorted() == [
                "nodes 172.16.4.1", "subnets-22 172.16.4.0", "subnets-22 172.16.4.0",
            ]
        )
    }

    @Test(arguments: ClientAddress.privateRanges) func privateAddressesAreNotCarried(range: String) throws {
        let table = try tables(withOtherSubnets: ["172.16.4.0/22"])[2]
        let rules = table.chains.values.flatMap(\.rules)
        for action in ["jump write-client", "snat ip to 172.16.3.255"] {
            let rule = rules.first { $0.hasSuffix(action) } ?? ""
            #expect(rule.contains("ip saddr != \(range) "))
        }
    }

    @Test func aBridgeNameCannotChangeTheRules() throws {
        var policy = NetworkPolicy(subnet: try IPv4Subnet.parse("172.16.0.0/22"), otherSubnets: [], containers: [:])
        policy.boundary.openBridges = ["br0", "a\",\"docker0", "br-*"]
        #expect(policy.tables(bridge: "test0")[2].sets["open-bridges"]?.elements == ["\"br0\"", "\"test0\""])
    }

    @Test func aSubnetOfAnotherSizeIsGuardedToo() throws {
        let table = try tables(withOtherSubnets: ["172.16.4.0/22", "10.0.1.0/24"])[1]
        #expect(table.sets["subnets-24"]?.elements == ["10.0.1.0"])
        let rule = "ip saddr @containers ip daddr != @nodes ip daddr & 255.255.255.0 == @subnets-24 drop"
        #expect(table.chains[NetworkPolicy.mainChain]?.rules.contains(rule) == true)
    }
}
