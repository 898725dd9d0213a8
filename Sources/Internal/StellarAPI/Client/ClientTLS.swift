public import StellarRPC

/// The TLS settings of a client, as paths of PEM files.
///
/// The meaning of ``certificate`` depends on ``key``, as in the original Stellar's CLI:
///
/// - With a key, it is the client certificate. The daemon is verified against ``authorities``, or against the system's
///   trust roots if that is `nil`.
/// - Without a key, it is the CA certificate that the daemon is verified against.
public struct ClientTLS: Sendable, Hashable {
    /// The path of the client certificate, or of a CA certificate if ``key`` is `nil`.
    public var certificate: String?
    /// The path of the client certificate's private key.
    public var key: String?
    /// The path of the CA certificates that the daemon is verified against.
    public var authorities: String?
    /// Whether to skip verifying the daemon's certificate. This leaves the connection open to interception.
    public var skipVerification: Bool

    /// Creates TLS settings. With the default arguments, the connection uses plaintext.
    public init(
        certificate: String? = nil,
        key: String? = nil,
        authorities: String? = nil,
        skipVerification: Bool = false
    ) {
        self.certificate = certificate
        self.key = key
        self.authorities = authorities
        self.skipVerification = skipVerification
    }

    /// An invalid combination of TLS settings.
    public enum Problem: Error, Hashable, CustomStringConvertible {
        /// A key is set without a certificate.
        case keyAlone
        /// A certificate and CA certificates are set, but the client certificate's key is not.
        case keyMissing

        /// A message that names the missing setting.
        public var description: String {
            switch self {
            case .keyAlone: "a client key was given without a client certificate; set both"
            case .keyMissing: "a client certificate was given without its key; set both"
            }
        }
    }

    /// Returns the TLS configuration for `RPCClientConfiguration`, or `nil` for plaintext.
    ///
    /// This method does not open the files.
    ///
    /// - Throws: ``Problem`` if only one of the client certificate and its key is set.
    public func configuration() throws(Problem) -> RPCTLSConfiguration.Client? {
        if key != nil, certificate == nil { throw .keyAlone }
        guard certificate != nil || authorities != nil || skipVerification else { return nil }
        var tls = RPCTLSConfiguration.Client(skipVerification: skipVerification)
        if let authorities { tls.trustRoots = .file(authorities) }
        if let certificate {
            if let key {
                tls.identity = .init(certificateChainFile: certificate, privateKeyFile: key)
            } else if authorities != nil {
                throw .keyMissing
            } else {
                tls.trustRoots = .file(certificate)
            }
        }
        return tls
    }
}
