extension StellarError {
    /// The ways in which a client's connection to a daemon fails.
    package enum ConnectionFailure: Sendable, Hashable {
        /// No node of the endpoint could be used. The error's message already says what to do.
        case noNode
        /// Nothing accepts connections at the address.
        case notEstablished
        /// The connection was closed or reset.
        case lost
        /// The node has stopped responding, or there is no route to it.
        case networkDown
        /// The daemon is stopping.
        case shutdown

        /// The node's certificate is from another CA.
        case untrustedNode
        /// The node's certificate has expired, or is not valid yet.
        case expiredNode
        /// The node has rejected the client's certificate.
        case refusedLogin
        /// The node has rejected the client's certificate as expired.
        case expiredLogin
        /// The client's certificate or key is missing or invalid.
        case unusableLogin
        /// The server at the address does not speak TLS.
        case notTLS
        /// The TLS handshake has failed for another reason.
        case handshake
    }
}
