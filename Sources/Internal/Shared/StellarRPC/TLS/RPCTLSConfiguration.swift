/// The TLS configuration of a client or server. Both require TLS 1.2 or later, and HTTP/2 by ALPN (`h2`, RFC 9113,
/// section 3.2).
///
/// All files are in PEM format. They are read when the client or server is created and reloaded when they change, so
/// renewing a certificate needs no restart. If a changed file is invalid, the error is logged and the previous contents
/// remain in use.
public enum RPCTLSConfiguration {
    /// The default timeout for the TLS handshake, which keeps slow peers from holding a socket and memory.
    public static let defaultHandshakeTimeout: Duration = .seconds(10)

    /// The shortest interval between two checks of the files for changes. A check costs a `stat` per file.
    package static let reloadInterval: Duration = .seconds(1)

    /// A certificate and its key, as two files.
    public struct Identity: Sendable, Hashable {
        /// The path of a PEM file with the leaf certificate followed by any intermediates.
        public var certificateChainFile: String

        /// The path of an unencrypted PEM private key.
        public var privateKeyFile: String

        /// Whether to send only the leaf certificate, because peers trust its issuer directly. Each extra certificate
        /// costs both sides about 0.5 ms.
        private(set) var needsNoChain = false

        public init(certificateChainFile: String, privateKeyFile: String) {
            self.certificateChainFile = certificateChainFile
            self.privateKeyFile = privateKeyFile
        }

        /// See ``needsNoChain``.
        package init(certificateFile: String, privateKeyFile: String) {
            self.init(certificateChainFile: certificateFile, privateKeyFile: privateKeyFile)
            needsNoChain = true
        }
    }

    /// The certificate authorities (CAs) to trust.
    public enum TrustRoots: Sendable, Hashable {
        /// The system's CA store (the `ca-certificates` package on Debian).
        case system

        /// The certificates of one PEM file.
        case file(String)

    }

    /// TLS settings for a client.
    public struct Client: Sendable, Hashable {
        /// The CAs used to verify the server's certificate.
        public var trustRoots: TrustRoots

        /// The host name or IP address that the server's certificate must match. A host name is also sent as SNI.
        /// Defaults to the host that the client connects to.
        public var serverName: String?

        /// A URI that the server's certificate must contain (RFC 5280, section 4.2.1.6), checked instead of the host
        /// name. A URI that ends in `/` matches any longer URI with that prefix.
        public var serverURI: String?

        /// The client certificate to present if the server requests one (mutual TLS).
        public var identity: Identity?

        /// Accepts any certificate. The connection is then encrypted, but the server can be anyone: never send it a secret.
        public var skipVerification: Bool

        /// The timeout for the TLS handshake, measured from when the connection opens.
        public var handshakeTimeout: Duration

        /// The clock used to check certificate validity, or nil for the system clock.
        package var clock: TLSClock?

        public init(
            trustRoots: TrustRoots = .system,
            serverName: String? = nil,
            serverURI: String? = nil,
            identity: Identity? = nil,
            skipVerification: Bool = false,
            handshakeTimeout: Duration = defaultHandshakeTimeout
        ) {
            self.trustRoots = trustRoots
            self.serverName = serverName
            self.serverURI = serverURI
            self.identity = identity
            self.skipVerification = skipVerification
            self.handshakeTimeout = handshakeTimeout
        }
    }

    /// A server's policy for client certificates.
    public enum ClientCertificates: Sendable, Hashable {
        /// The server requests none.
        case none

        /// The server requests one. A client may send none; one that it sends must be valid.
        case request(TrustRoots)

        /// The server serves only clients with a valid certificate (mutual TLS).
        case require(TrustRoots)
    }

    /// TLS settings for a server.
    public struct Server: Sendable, Hashable {
        /// The server's certificate and key.
        public var identity: Identity

        /// Whether client certificates are requested or required, and the CAs that verify them.
        public var clientCertificates: ClientCertificates

        /// Refuses clients that speak only TLS 1.2 (RFC 5246).
        public var requiresTLS13 = false

        /// Turn this off for a server of HTTP/1.1, which needs no ALPN.
        package var requiresHTTP2 = true

        /// The timeout for the TLS handshake, measured from when the connection is accepted.
        public var handshakeTimeout: Duration

        /// The clock used to check certificate validity, or nil for the system clock.
        package var clock: TLSClock?

        public init(
            identity: Identity,
            clientCertificates: ClientCertificates = .none,
            handshakeTimeout: Duration = defaultHandshakeTimeout
        ) {
            self.identity = identity
            self.clientCertificates = clientCertificates
            self.handshakeTimeout = handshakeTimeout
        }
    }
}
