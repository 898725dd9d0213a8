import StellarCore
import StellarTestKit
import Testing

@testable import StellarCLI

struct InstallTests {
    private func host(_ lines: String) throws -> HostDescription {
        try HostDescription(parsing: "\(lines)\nID=debian\nVERSION_ID=12\nsystemd=yes\nfree=9000000\n---\n", host: "h")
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
        ("10.0.0.2/32", ["10.0.0.1"], false), ("203.0.113.2/24", ["203.0.113.1"], false),
    ])
    func usesWireGuardUnlessNodesSharePrivateNetwork(link: String, others: [String], isShared: Bool) throws {
        let host = try host("link=\(link)")
        let own = try #require(host.localAddress)
        #expect(host.sharesPrivateLink(own, with: others.compactMap { IPv4Address($0) }) == isShared)
    }

    @Test func rejectsSSHAddressOfDifferentMachine() throws {
        let host = try host("hostname=web-1\nlink=10.0.0.2/24")
        try host.checkIsNode("web-1", at: "10.0.0.2:9000")
        #expect(throws: Failure.self) { try host.checkIsNode("web-2", at: "10.0.0.2:9000") }
        #expect(throws: Failure.self) { try host.checkIsNode("web-1", at: "10.0.0.22:9000") }
    }

    @Test func newNodeInheritsOnlyClusterWideSettings() throws {
        var new = try #require(NodeConfiguration(#"{"nodeid": "b", "overlay": "routes", "Debug": true}"#))
        let peer = #"{"NodeID": "a", "Overlay": "vxlan", "VXLANID": 7, "joinToken": "t", "DataDir": "/a"}"#
        new.inherit(from: try #require(NodeConfiguration(peer)))
        #expect(new == NodeConfiguration(#"{"nodeid": "b", "Overlay": "vxlan", "Debug": true, "VXLANID": 7}"#))
    }

    @Test func verifiesBinaryChecksumAndArchitecture() async throws {
        try await TemporaryDirectory.with { directory in
            let path = "\(directory)/stellar"
            try await ChildProcess.check("sh", ["-ec", "cp /bin/true $0; sha256sum $0 > $0.sha256", path])
            let binary = try NodeBinary(path: path)
            #expect(throws: Failure.self) { try binary.checkRuns(on: host("machine=riscv64")) }
            try await ChildProcess.check("sh", ["-c", "echo >> $0", path])
            let error = #expect(throws: Failure.self) { try NodeBinary(path: path) }
            #expect(error?.text.contains("does not match the checksum") == true)
        }
    }
}
