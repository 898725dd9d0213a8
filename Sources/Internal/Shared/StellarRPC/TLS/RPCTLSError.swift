/// A TLS configuration or handshake error.
public struct RPCTLSError: Error, Sendable, Hashable, CustomStringConvertible {
    /// The kind of failure. More may be added.
    public struct Code: Sendable, Hashable, CustomStringConvertible {
        public let description: String

        /// A local certificate or key file is missing or invalid. The message names the file.
        public static let configuration = Code(description: "configuration")

        /// The peer's certificate was not issued by a trusted CA, or is not valid for this purpose.
        public static let untrusted = Code(description: "untrusted")

        /// The peer's certificate is not for the name that was dialed.
        public static let wrongName = Code(description: "wrong name")

        /// The peer's certificate has expired, or is not valid yet.
        public static let expired = Code(description: "expired")

        /// The peer requires a certificate, and this side sent none.
        public static let certificateRequired = Code(description: "certificate required")

        /// The peer rejected the local certificate.
        public static let refused = Code(description: "refused")

        /// The peer rejected the local certificate as expired, according to its own clock.
        public static let refusedAsExpired = Code(description: "refused as expired")

        /// The peer does not speak TLS.
        public static let notTLS = Code(description: "not TLS")

        /// The peer speaks TLS, and this side did not.
        public static let tlsRequired = Code(description: "TLS required")

        /// The peer does not speak HTTP/2 (ALPN `h2`).
        public static let noApplicationProtocol = Code(description: "no application protocol")

        /// The peer broke the protocol, or refused the connection with an alert.
        public static let protocolViolation = Code(description: "protocol violation")

        /// The handshake timed out.
        public static let timeout = Code(description: "timeout")

        /// The connection closed during the handshake.
        public static let closed = Code(description: "closed")
    }

    public var code: Code
    public var message: String

    public init(_ code: Code, _ message: String) {
        self.code = code
        self.message = message
    }

    public var description: String { message }
}
