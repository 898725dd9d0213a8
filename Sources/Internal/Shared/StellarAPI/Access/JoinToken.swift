import StellarPlatform
package import StellarRPC

/// A token that admits a node without manual approval. Its format is `stl1-` and 57 characters.
///
/// The token pins the fingerprint of the cluster's CA, so a joining node never sends the secret to another cluster.
package struct JoinToken: Sendable, Hashable {
    /// The token's public ID, used in the store and in listings.
    package var id: String
    private var secret: [UInt8]
    /// The first bytes of `CertificateAuthority.fingerprint`.
    private var pin: [UInt8]

    private static let mark = "stl1-"
    /// The sizes are 40, 120 and 120 bits, so that each part is a whole number of Base32 characters.
    private static let (idBytes, secretBytes, pinBytes) = (5, 15, 15)

    package init(authority: CertificateAuthority) {
        func random(_ count: Int) -> [UInt8] { (0..<count).map { _ in .random(in: .min ... .max) } }
        id = Base32.text(random(Self.idBytes))
        secret = random(Self.secretBytes)
        pin = Array(authority.fingerprint.prefix(Self.pinBytes))
    }

    /// Parses a token and verifies its checksum.
    ///
    /// - Throws: `RPCError` if the token is invalid. The message never includes the token.
    package init(_ text: String) throws(RPCError) {
        // Limit the length, because unauthenticated clients supply this text.
        let text = String(decoding: text.utf8.prefix(256), as: UTF8.self).filter { !$0.isWhitespace }
        let count = Self.idBytes + Self.secretBytes + Self.pinBytes
        guard text.hasPrefix(Self.mark), let bytes = Base32.bytes(text.dropFirst(Self.mark.count).dropLast()),
            bytes.count == count, text.count == 62
        else {
            throw RPCError(.invalidArgument, "invalid token: a token starts with \(Self.mark) and has 62 characters")
        }
        id = Base32.text(bytes.prefix(Self.idBytes))
        secret = Array(bytes.dropFirst(Self.idBytes).prefix(Self.secretBytes))
        pin = Array(bytes.suffix(Self.pinBytes))
        guard self.text.last == text.lowercased().last else {
            throw RPCError(.invalidArgument, "invalid token: the checksum does not match; copy the token again")
        }
    }

    package var text: String {
        let body = Base32.text((Base32.bytes(id) ?? []) + secret + pin)
        return Self.mark + body + String(Base32.text(Digest.sha256(Array(body.utf8))).prefix(1))
    }

    /// The hash that is stored in place of the secret. It covers the CA pin, so a client cannot edit the pin to keep
    /// using the token after the CA is replaced.
    package var hash: [UInt8] { Digest.sha256(secret + pin) }

    /// Returns whether the token was issued for the given CA.
    package func isFor(_ authority: CertificateAuthority) -> Bool { authority.fingerprint.starts(with: pin) }
}
