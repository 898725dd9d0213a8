package import StellarRPC

/// The file that `sctl login` reads: a client certificate, its key and the cluster's CA certificate, in PEM format.
///
/// The cluster's ID and node addresses come first, as explanatory text that PEM parsers skip (RFC 7468, section 2).
package struct LoginFile: Sendable, Equatable {
    package var cluster: String
    package var addresses: [RPCAddress]
    /// DNS names that may still lead to the cluster after all of its nodes were replaced.
    var domains: [String]
    /// The CA's certificate, which follows the client's.
    var authority: String

    /// The maximum file size. It is enough for three certificates, a key, and the addresses of several hundred nodes.
    package static let maximumBytes = 64 << 10

    private static let (clusterMark, addressMark) = ("stellar cluster: ", "address: ")
    private static let domainMark = "domain: "

    package static func text(_ response: AccessGrantResponse) -> String {
        let identity = response.credential
        let header =
            ["stellar login of \(identity.name), \(identity.role)", clusterMark + response.cluster]
            + response.addresses.map { addressMark + $0 }
        let domains = response.domains.map { domainMark + $0 }
        let blocks = [response.certificate, response.authorityCertificate, response.key]
        return (header + domains).joined(separator: "\n") + "\n" + blocks.joined()
    }

    /// Replaces the addresses in the text of a login file.
    package static func text(_ text: String, movedTo address: RPCAddress) -> String {
        text.split(separator: "\n").filter { !$0.hasPrefix(addressMark) && !$0.hasPrefix(domainMark) }
            .map { $0.hasPrefix(clusterMark) ? "\($0)\n\(addressMark)\(address)\n" : "\($0)\n" }.joined()
    }

    /// Parses a login file. Returns `nil` if `text` is not one.
    package init?(_ text: String) {
        // This runs on every sctl command, so parse bytes, which is faster than parsing characters.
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
        let starts = lines.indices.filter { lines[$0].starts(with: "-----BEGIN CERTIFICATE-----".utf8) }
        let block =
            starts.dropFirst().first.map { lines[$0...].prefix { !$0.starts(with: "-----BEGIN PRIVATE".utf8) } } ?? []
        authority = String(decoding: block.flatMap { $0 + [UInt8(ascii: "\n")] }, as: UTF8.self)
        domains = values(Self.domainMark)
        // A Unix socket has no TLS, so it could not prove which cluster it leads to.
        addresses = values(Self.addressMark).compactMap { RPCAddress($0) }.filter { $0.authority == $0.description }
        guard !addresses.isEmpty else { return nil }
    }

    /// Returns a TLS configuration that uses the login file and accepts any node of the cluster.
    static func tls(_ cluster: String, path: String) -> RPCTLSConfiguration.Client {
        RPCTLSConfiguration.Client(
            trustRoots: .file(path),
            serverURI: AccessIdentity.prefix(cluster: cluster, .node),
            identity: .init(certificateFile: path, privateKeyFile: path)
        )
    }
}
