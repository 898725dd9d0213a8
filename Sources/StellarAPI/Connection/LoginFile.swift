package import StellarRPC

/// What `sctl login` takes: a PEM file with a certificate, its key and the cluster's authority. Lines before them have the
/// cluster's id and the addresses of its nodes, which programs that read PEM skip (RFC 7468, section 2).
package struct LoginFile: Sendable, Equatable {
    package var cluster: String
    package var addresses: [RPCAddress]

    /// Three certificates, a key, and a line for each of some hundred nodes.
    package static let maximumBytes = 64 << 10

    private static let (clusterMark, addressMark) = ("stellar cluster: ", "address: ")

    package static func text(_ response: AccessGrantResponse) -> String {
        let identity = response.credential
        let header =
            ["stellar login of \(identity.name), \(identity.role)", clusterMark + response.cluster]
            + response.addresses.map { addressMark + $0 }
        let blocks = [response.certificate, response.authorityCertificate, response.key]
        return (header.map { $0 + "\n" } + blocks).joined()
    }

    /// - Returns: nil for any other text.
    package init?(_ text: String) {
        // In bytes: each call of sctl reads this, and characters are slow.
        let lines = Array(text.utf8).split(separator: UInt8(ascii: "\n"))
        func values(_ mark: String) -> [String] {
            lines.filter { $0.starts(with: mark.utf8) }.map {
                String(decoding: $0.dropFirst(mark.utf8.count), as: UTF8.self)
            }
        }
        guard let cluster = values(Self.clusterMark).first, !values("-----BEGIN PRIVATE KEY-----").isEmpty else {
            return nil
        }
        self.cluster = cluster
        addresses = values(Self.addressMark).compactMap { RPCAddress($0) }
        guard !addresses.isEmpty else { return nil }
    }

    /// For connections to any node of the cluster.
    static func tls(_ cluster: String, path: String) -> RPCTLSConfiguration.Client {
        RPCTLSConfiguration.Client(
            trustRoots: .file(path),
            serverURI: AccessIdentity.prefix(cluster: cluster, .node),
            identity: .init(certificateFile: path, privateKeyFile: path)
        )
    }
}
