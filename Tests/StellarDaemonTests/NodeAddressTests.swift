import StellarAPI
import StellarCore
import StellarPeers
import StellarState
import StellarSystem
import StellarTestKit
import Testing

@testable import StellarDaemon

struct NodeAddressTests {
    private func link(_ name: String, _ address: String) throws -> AddressDetection.Candidate {
        .init(interface: name, address: try #require(IPv4Address(address)), prefixLength: 24)
    }

    private func addresses(
        _ own: [AddressDetection.Candidate],
        flags: ServerFlag.Arguments = [:],
        discovered: [String] = []
    ) throws -> NodeAddresses {
        let table = """
            20010db8000000000000000000000001 02 40 00 80     eth0
            20010db8000000000000000000000002 02 40 00 01     eth0
            fd000000000000000000000000000001 02 40 00 80     eth0
            fe800000000000000000000000000001 02 40 20 80     eth0
            fd000000000000000000000000000002 03 40 00 80 stellar0
            """
        var configuration = DaemonConfiguration(hostName: "n", address: AddressDetection.choose(from: own))
        try configuration.apply(flags)
        return configuration.addressPolicy(given: own)
            .addresses(ipv4: own, ipv6: AddressDetection.ipv6Candidates(table: table), discovered: discovered)
    }

    @Test func serverWithTwoInterfaces() throws {
        let own = try [link("eth0", "203.0.113.7"), link("eth1", "10.0.0.2"), link("wg-stellar0", "248.0.0.2")]
        let found = try addresses(own, flags: ["bind-addr": ["10.0.0.2"]])
        #expect(found.local == ["10.0.0.2", "203.0.113.7", "2001:db8::1", "fd00::1"])
        #expect(found.public == ["203.0.113.7", "2001:db8::1"])
        try expectEmpty(addresses(own, flags: ["public-addr": ["none"]]).public)
    }

    @Test(arguments: ["192.168.1.5", "100.64.0.5"])
    func hostBehindNAT(_ address: String) throws {
        let own = [try link("eth0", address)]
        try expectEmpty(addresses(own).public)
        for flag in ["public-addr", "advertise-addr"] {
            let flags = [flag: ["203.0.113.7"]]
            try expectEqual(addresses(own, flags: flags).public, ["203.0.113.7"])
            try expectEqual(addresses(own, flags: flags, discovered: ["203.0.113.8"]).public, ["203.0.113.8"])
        }
    }

    @Test func configuredAddressFollowsItsSubnet() throws {
        var configuration = DaemonConfiguration(hostName: "n", address: "203.0.113.7")
        try configuration.apply(["bind-addr": ["10.0.0.2"]])
        configuration.followRenumbering(to: try [link("eth0", "203.0.113.7"), link("eth1", "10.0.0.9")])
        let found: [String] = [configuration.advertiseAddress, configuration.grpcAddress]
        #expect(found == ["10.0.0.9:7946", "10.0.0.9:9000"])
    }

    @Test func onlyANewAddressCausesARestart() throws {
        let (old, other, new) = try (link("eth0", "10.0.0.2"), link("eth1", "10.1.0.2"), link("eth0", "10.2.0.2"))
        var change = AddressChange(bound: [old.address])
        let restarts = [[old, other], [other], [new, other]].map { own in
            change.needsRestart(given: own) { [own[0].address] }
        }
        #expect(restarts == [false, false, true])
    }

    @Test func hostsThatCouldNotCommunicateAreRefused() {
        var hello = AccessJoinRequest.Hello()
        hello.name = "new"
        hello.addresses = ["10.0.0.2"]
        func refusal(from source: String = "10.0.0.2", wireGuard: Bool, nodes: [String] = ["new"]) -> String {
            JoinCheck.refusal(of: hello, from: source, usesWireGuard: wireGuard, nodes: nodes) ?? ""
        }
        #expect(refusal(wireGuard: false).isEmpty)
        #expect(refusal(wireGuard: true).hasSuffix("--overlay wireguard"))
        #expect(refusal(from: "203.0.113.7", wireGuard: false).hasPrefix("this node connects through NAT"))
        #expect(refusal(from: "203.0.113.7", wireGuard: false).contains("\(Remedy("cluster", "encrypt"))"))
        hello.acceptsWireguard = true
        #expect(refusal(wireGuard: true).isEmpty && refusal(wireGuard: false).isEmpty)
        hello.acceptsWireguard = false
        hello.usesWireguard = true
        #expect(refusal(wireGuard: false).hasSuffix("`sctl cluster encrypt`"))
        #expect(refusal(from: "203.0.113.7", wireGuard: true).isEmpty)

        var names: [IPv4Address: String] = [:]
        while names[.tunnel(of: hello.name)] == nil {
            names[.tunnel(of: hello.name)] = hello.name
            hello.name = "node-\(names.count)"
        }
        #expect(refusal(wireGuard: true, nodes: Array(names.values)).hasSuffix("--node-name"))
    }
}
