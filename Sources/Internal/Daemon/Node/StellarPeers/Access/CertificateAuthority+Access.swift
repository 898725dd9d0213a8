import StellarAPI
package import StellarRPC

/// The cluster's CA issues the certificates of its nodes and clients. Every node has the CA's private key.
extension CertificateAuthority {
    package static func make(cluster: String) throws -> CertificateAuthority { try make(name: "Stellar \(cluster)") }

    /// Issues a certificate for an identity.
    ///
    /// - Parameter expiry: The expiry time in seconds since 1970.
    /// - Returns: The certificate in PEM format.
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
