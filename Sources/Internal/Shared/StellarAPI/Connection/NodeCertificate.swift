import StellarPlatform
package import StellarRPC

/// The certificate with which a node calls the other nodes of its cluster. Root on the node can read it, and use it too.
package struct NodeCertificate: Sendable {
    /// The names of the files in a node's `DataDir/pki`.
    package static let (certificateFile, keyFile, authorityFile) = ("node.pem", "node.key", "authority.pem")
    /// The header that tells the calls of root from those of the daemon, which has the same certificate.
    package static let rootHeader = "stellar-root"
    /// Used while the daemon is stopped, and therefore has no ``SocketLink``.
    private static let defaultDirectory = "\(NodeInstallation.defaultDataDirectory)/pki"

    package let owner: AccessIdentity
    private let directory: String

    package init(owner: AccessIdentity, directory: String) {
        self.owner = owner
        self.directory = directory
    }

    /// The certificates of this machine's nodes that this user can read. Only test machines have more than one node.
    static func local() -> [NodeCertificate] {
        (SocketLink.identityDirectories() + [defaultDirectory]).compactMap { directory in
            guard let bytes = try? FileBytes.read("\(directory)/\(certificateFile)", limit: LoginFile.maximumBytes),
                let certificate = Certificate(pem: String(decoding: bytes, as: UTF8.self)),
                let owner = certificate.uris.compactMap({ AccessIdentity(uri: $0) }).first
            else { return nil }
            return NodeCertificate(owner: owner, directory: directory)
        }
    }

    package var identity: RPCTLSConfiguration.Identity {
        .init(certificateFile: "\(directory)/\(Self.certificateFile)", privateKeyFile: "\(directory)/\(Self.keyFile)")
    }

    package var trustRoots: RPCTLSConfiguration.TrustRoots { .file("\(directory)/\(Self.authorityFile)") }

    /// TLS settings that present the certificate, and accept only the nodes of its cluster.
    package var tls: RPCTLSConfiguration.Client {
        let nodes = AccessIdentity.prefix(cluster: owner.cluster, .node)
        return RPCTLSConfiguration.Client(trustRoots: trustRoots, serverURI: nodes, identity: identity)
    }
}
