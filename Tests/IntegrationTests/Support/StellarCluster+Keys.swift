import FoundationEssentials
import StellarAPI
import StellarRPC
import StellarTestKit
import Testing

extension StellarCluster.Node {
    /// The gossip keys on this node's disk, with the primary key first.
    func gossipKeys() throws -> [Data] {
        try JSONDecoder().decode(
            [Data].self,
            from: Data(contentsOf: URL(filePath: keyringPath))
        )
    }

    var keyringPath: String { "\(dataDirectory)/gossip-keys.json" }

    /// The command that runs sctl against this node's port. It presents only this login, and does not test it first.
    func sctlCommand(login: String) throws -> [String] {
        let home = "\(directory)/client-\(UInt32.random(in: 0...UInt32.max))"
        try FileManager.default.createDirectory(atPath: "\(home)/stellar/contexts", withIntermediateDirectories: true)
        let moved = LoginFile.text(login, movedTo: .tcp(host: address, port: 9000))
        try TemporaryDirectory.write(moved.utf8, to: "\(home)/stellar/contexts/default")
        try FileManager.default.createSymbolicLink(
            atPath: "\(home)/stellar/login",
            withDestinationPath: "contexts/default"
        )
        return ["env", "XDG_CONFIG_HOME=\(home)", BuiltProduct.path("sctl"), "--context", "default"]
    }

    /// Like ``sctlCommand(login:)``, with any certificate and key in PEM format.
    func sctlCommand(certificate: String, key: String) throws -> [String] {
        let trusted = try String(contentsOfFile: "\(dataDirectory)/pki/authority.pem", encoding: .utf8)
        let authority = try #require(CertificateAuthority(file: trusted))
        let own = Certificate(pem: try String(contentsOfFile: "\(dataDirectory)/pki/node.pem", encoding: .utf8))
        let cluster = try #require(own?.uris.compactMap { AccessIdentity(uri: $0) }.first).cluster
        return try sctlCommand(login: "stellar cluster: \(cluster)\n" + certificate + authority.certificate + key)
    }

    /// Like ``sctlCommand(login:)``, with the node certificate from a data directory.
    func sctlCommand(certificateIn data: String) throws -> [String] {
        try sctlCommand(
            certificate: String(contentsOfFile: "\(data)/pki/node.pem", encoding: .utf8),
            key: String(contentsOfFile: "\(data)/pki/node.key", encoding: .utf8)
        )
    }

    /// Gets this node admitted and stops it again, before it has exchanged any gossip or records. Keeps its flags.
    func enroll(at peer: StellarCluster.Node) async throws {
        let rules = ["tcp", "udp"].map { ["OUTPUT", "-p", $0, "--dport", "7946", "-j", "REJECT"] }
        for rule in rules { try await requireStatus(inside(["iptables", "-I"] + rule), 0) }
        let kept = flags
        flags += ["--peer", peer.address]
        try await start()
        await stop()
        flags = kept
        for rule in rules { try await requireStatus(inside(["iptables", "-D"] + rule), 0) }
    }
}
