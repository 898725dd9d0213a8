import StellarAPI
import StellarRPC

/// A cluster's authority makes the certificates of its nodes, and of the people and programs that use it. Every node has its key.
extension CertificateAuthority {
    static func make(cluster: String) throws -> CertificateAuthority { try make(name: "Stellar \(cluster)") }

    /// Makes a certificate.
    ///
    /// - Parameter expiry: in seconds since 1970.
    /// - Returns: PEM.
    func issue(_ identity: AccessIdentity, publicKey: [UInt8], expiry: Int64) throws -> String {
        try issue(
            subject: AccessIdentity.encode(identity.name),
            uri: identity.uri,
            isServer: identity.role == .node,
            publicKey: publicKey,
            expiry: expiry
        )
    }
}
