import NIOCore
import StellarCore
import Testing

@testable import StellarNet

struct IPv6RulesTests {
    @Test func onlyUsableGlobalAddressesCount() {
        let table = """
            00000000000000000000000000000001 01 80 10 80       lo
            fe800000000000000000000000000001 04 40 20 80     eth0
            20010db8000000000000000000000001 04 40 00 80     eth0
            20010db8000000000000000000000002 04 40 00 c0     eth0
            """
        #expect(IPv6Address.global(in: table).map(\.description) == ["2001:db8::1"])
    }

    @Test func onlyPortsOnAllAddressesAreRelayed() throws {
        let ports = ["8080-8081:80-81", "127.0.0.1:1:1", "10.0.0.1:2:2", "eth1:3:3", "10000-20000:10000-20000"]
        let forwards = try ports.map { PortForward(try PublishedPort.parse($0), to: [IPv4Address(172, 16, 0, 2)]) }
        let targets = PortRelay.targets(of: forwards)
        #expect(targets.keys.map(\.number).sorted() == [8080, 8081])
        #expect(targets[PortRelay.Port(number: 8081, transport: .tcp)]?.first?.port == 81)
    }

    @Test func reportedAddressesAreValidated() throws {
        var guards = NodeGuards()
        guards.apiPorts = ["2001:DB8:0::1": 9000, "10.0.0.1": 9000, "::1 }; flush ruleset": 9000]
        let subnet = try IPv4Subnet.parse("172.16.0.0/22")
        let policy = NetworkPolicy(subnet: subnet, otherSubnets: [], containers: [:], ipv6Guards: guards)
        #expect(policy.tables(bridge: "stellar0").last?.sets["nodes6"]?.elements == ["2001:db8::1"])
    }
}
