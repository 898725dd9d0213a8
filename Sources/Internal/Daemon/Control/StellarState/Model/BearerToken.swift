import StellarPlanning

/// What a token of the HTTP gateway allows.
package struct BearerToken: StoredValue {
    package enum Kind: String, Sendable, Hashable, Codable {
        /// The code of a login link. It can only be exchanged for a session, once.
        case link
        /// A browser's login.
        case session
        /// A token that an admin granted to a program.
        case api
    }

    package var kind: Kind
    /// The owner, as the URI of an `AccessIdentity`.
    package var identity: String
    /// Seconds since 1970.
    package var createdAt: Int64
    /// Seconds since 1970. For a link, this is when its session will expire.
    package var expiresAt: Int64
    /// Who granted an API token.
    package var createdBy = ""
    /// The fingerprint of the certificate that created a link or session. Revoking it also ends the session.
    package var certificate: String?
    /// Whether a session works only through a tunnel. Its page keeps sending the token after the tunnel has closed, to
    /// whichever program binds the local port next.
    package var needsTunnel = false

    package init(kind: Kind, identity: String, createdAt: Int64, expiresAt: Int64) {
        self.kind = kind
        self.identity = identity
        self.createdAt = createdAt
        self.expiresAt = expiresAt
    }
}
