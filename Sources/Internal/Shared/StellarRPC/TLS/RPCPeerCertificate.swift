/// The certificate that a TLS peer presented and proved ownership of.
///
/// A server verifies a client's certificate against its trust roots (``RPCTLSConfiguration/ClientCertificates``) before
/// it accepts a call.
public struct RPCPeerCertificate: Sendable, Hashable {
    /// A name the certificate is valid for (RFC 5280, section 4.2.1.6).
    public enum AlternativeName: Sendable, Hashable {
        case dns(String)

        /// An IP address, such as `10.0.0.1` or `fd00::1`.
        case ip(String)

        /// A URI, such as a SPIFFE ID.
        case uri(String)
        case email(String)
    }

    /// The distinguished name in the form of RFC 2253: `CN=node1,O=stellar`.
    public var subject: String

    /// The last `CN` of the subject.
    public var commonName: String?

    /// The subject alternative names, in certificate order. Unsupported kinds are omitted.
    public var alternativeNames: [AlternativeName]

    /// SHA-256 of the DER form, 64 lower-case hex digits, as `openssl x509 -fingerprint -sha256` computes it.
    public var fingerprint: String

    /// The SHA-256 fingerprint of the public key (SubjectPublicKeyInfo), which stays the same across renewals.
    package var keyFingerprint = ""

    /// The expiry time in seconds since 1970, or 0 if the date is invalid.
    package var expiry: Int64 = 0

    /// The URI subject alternative names.
    public var uris: [String] {
        alternativeNames.compactMap { if case .uri(let text) = $0 { text } else { nil } }
    }

    /// Returns whether the certificate has the URI. A URI that ends in `/` matches any longer URI with that prefix.
    func has(uri: String) -> Bool {
        uris.contains { uri.hasSuffix("/") ? $0.hasPrefix(uri) && $0 != uri : $0 == uri }
    }

    public init(subject: String, commonName: String?, alternativeNames: [AlternativeName], fingerprint: String) {
        self.subject = subject
        self.commonName = commonName
        self.alternativeNames = alternativeNames
        self.fingerprint = fingerprint
    }
}
