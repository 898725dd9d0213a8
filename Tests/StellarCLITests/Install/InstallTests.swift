import ArgumentParser
import StellarCore
import StellarTestKit
import Testing

@testable import StellarCLI

struct InstallTests {
    private func host(_ lines: String) throws -> HostDescription {
        try HostDescription(parsing: "\(lines)\nID=debian\nVERSION_ID=12\nsystemd=yes\nfree=9000000\n---\n", host: "h")
    }

    @Test func anInterruptedForwardIsUndone() throws {
        let original = try #require(NodeConfiguration(#"{"GRPCAddress": "0.0.0.0:9000", "Peers": ["hub.example"]}"#))
        var configuration = original
        configuration.useForward()
        #expect(configuration.peers == ["127.0.0.1:7946", "hub.example"])
        configuration.stopUsingForward()
        #expect(configuration == original)
    }

    @Test(arguments: [
        ("ID=ubuntu\nVERSION_ID=22.04", nil), ("port=9000 stellar", nil), ("port=80 nginx", nil),
        ("ID=ubuntu\nVERSION_ID=20.04\nPRETTY_NAME=Ubuntu 20.04", "Ubuntu 20.04 is not supported"),
        ("ID=fedora\nVERSION_ID=42", "not supported"), ("free=204800", "only 200 MB"),
        ("port=7946 dockerd", "port 7946, which dockerd is using"),
    ])
    func checksHostRequirementsBeforeInstalling(facts: String, obstacle: String?) throws {
        let obstacles = try host(facts).obstacles
        #expect(obstacles.count == (obstacle == nil ? 0 : 1), "\(obstacles)")
        #expect(obstacles.allSatisfy { $0.contains(obstacle ?? "") }, "\(obstacles)")
    }

    @Test(arguments: [
        ("10.0.0.2/24", ["10.0.0.1", "10.0.0.3"], true), ("10.0.0.2/24", ["10.0.0.1", "10.0.1.1"], false),
        ("10.0.0.2/24", ["10.0.0.2"], false),
        ("10.0.0.2/32", ["10.0.0.1"], false), ("203.0.113.2/24", ["203.0.113.1"], false),
    ])
    func usesWireGuardUnlessNodesSharePrivateNetwork(link: String, others: [String], isShared: Bool) throws {
        let address = try host("link=\(link) eth0").network.privateAddress(inSubnetOf: others)
        #expect((address != nil) == isShared)
    }

    @Test(arguments: [
        ("10.0.0.2/24 eth1", "10.0.0.2:7946"), ("172.17.0.1/16 docker0", nil), ("10.19.0.5/16 eth0", nil),
    ])
    func writesOnlyAnAddressThatTheDaemonWouldNotDetect(link: String, written: String?) throws {
        let facts = try host("source=203.0.113.7\nlink=203.0.113.7/24 eth0\nlink=\(link)")
        var configuration = facts.configuration
        configuration.setAddress(facts.network.preferred, isChosen: false, on: facts.network)
        #expect(configuration["GRPCAddress"] == "0.0.0.0:9000")
        #expect(configuration["AdvertiseAddress"] == written)
        #expect(configuration["ClusterAddress"] == written)
    }

    @Test func findsPublicAddresses() {
        let links = ["2001:db8::7/64 a", "fd00::7/64 a", "100.64.0.7/10 b", "10.0.0.7/8 c", "192.0.2.7/24 d"]
        #expect(ServerNetwork(links: links, source: nil).publicAddresses == ["192.0.2.7", "2001:db8::7"])
    }

    @Test func probeNeedsAllPortsAtOneAddress() {
        var probe = PortProbe(ports: ["9000/tcp", "51820/udp"], addresses: ["10.0.0.1", "2001:db8::1"])
        probe.received = ["2001:db8::1 9000/tcp"]
        #expect(probe.problem(from: "b", to: "a") == "b cannot reach a (2001:db8::1) on 51820/udp")
        probe.received.append("2001:db8::1 51820/udp")
        #expect(probe.openAddress == "2001:db8::1")
    }

    @Test(arguments: [("port 22", "shop"), ("port 2222", "[shop]:2222"), ("port 2222\nhostkeyalias pi", "pi")])
    func findsTheNameOfTheKnownHostKey(settings: String, name: String) {
        #expect(SSHSettings(text: "hostname shop\n\(settings)").hostKeyName == name)
    }

    @Test func rejectsSSHAddressOfDifferentMachine() throws {
        let host = try host("hostname=web-1\ncluster=abc")
        try host.checkIsNode("web-1", of: "abc")
        #expect(throws: Failure.self) { try host.checkIsNode("web-2", of: "abc") }
        #expect(throws: Failure.self) { try host.checkIsNode("web-1", of: "def") }
    }

    @Test(arguments: [
        ("{}", ["9000/tcp", "7947/udp"]),
        (#"{"GRPCAddress": "10.0.0.1:7950", "WireGuardPort": 7948}"#, ["7950/tcp", "7948/udp"]),
    ])
    func newNodeKeepsTheClustersPorts(peer: String, ports: [String]) throws {
        var new = try #require(NodeConfiguration(""))
        new.usePorts(of: try #require(NodeConfiguration(peer)))
        new.setAddress(nil, isChosen: false, on: ServerNetwork(links: [], source: nil))
        new.useForward()
        new.stopUsingForward()
        #expect(new.tunnelPorts == ports)
    }

    @Test func newNodeInheritsOnlyClusterWideSettings() throws {
        var new = try #require(NodeConfiguration(#"{"nodeid": "b", "overlay": "routes", "Debug": true}"#))
        let peer = #"{"NodeID": "a", "Overlay": "wireguard", "WireGuardPort": 7, "joinToken": "t", "DataDir": "/a"}"#
        new.inherit(from: try #require(NodeConfiguration(peer)))
        #expect(
            new == NodeConfiguration(#"{"nodeid": "b", "Overlay": "wireguard", "Debug": true, "WireGuardPort": 7}"#)
        )
    }

    @Test(.requires(.root)) func ignoresAnSctlThatAnotherUserPutNextToTheBinary() async throws {
        try await TemporaryDirectory.with { directory in
            try await ChildProcess.check("sh", ["-ec", "cd $0; cp /bin/true stellar; cp /bin/true sctl", directory])
            try expectNotNil(NodeBinary(path: "\(directory)/stellar").client)
            try await ChildProcess.check("chown", ["65534", "\(directory)/sctl"])
            try expectNil(NodeBinary(path: "\(directory)/stellar").client)
        }
    }

    @Test func verifiesBinaryChecksumAndArchitecture() async throws {
        try await TemporaryDirectory.with { directory in
            let path = "\(directory)/stellar"
            try await ChildProcess.check("sh", ["-ec", "cp /bin/true $0; sha256sum $0 > $0.sha256", path])
            var binaries = try NodeBinaries(BinaryOption.parse(["--binary", path]))
            let runsOn = ["x86_64", "aarch64", "riscv64"].filter {
                (try? binaries.binary(for: host("machine=\($0)"))) != nil
            }
            #expect(runsOn == [BuildInformation.platform.hasSuffix("amd64") ? "x86_64" : "aarch64"])
            try await ChildProcess.check("sh", ["-c", "echo >> $0", path])
            let error = #expect(throws: Failure.self) { try NodeBinary(path: path) }
            #expect(error?.text.contains("does not match the checksum") == true)
        }
    }
}
