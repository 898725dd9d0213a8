import StellarAPI
import StellarPlatform
import StellarRPC
import StellarSystem

/// A short code, such as `K7QF-2M9D`, that the joining node and the admitting node each compute for an operator to
/// compare.
///
/// It is derived from the CA certificate, the joining node's key, and a nonce from each side. The joining node commits
/// to its nonce before it learns the other one, so a man in the middle cannot search offline for keys that give both
/// sides the same code. Each guess needs a new request and succeeds with probability 2^-40. ZRTP uses the same
/// technique (RFC 6189, section 4.4.1.1).
struct AdmissionCode: Sendable, Hashable {
    static let nonceBytes = 32

    /// Two groups of four characters, separated by a dash.
    let text: String

    init(authority: CertificateAuthority, publicKey: [UInt8], nonces: (host: [UInt8], node: [UInt8])) {
        let label = Array("stellar admission".utf8)
        let digest = Digest.sha256(
            label + authority.fingerprint + Digest.sha256(publicKey) + nonces.host + nonces.node
        )
        let letters = Base32.text(digest.prefix(5)).uppercased()
        text = "\(letters.prefix(4))-\(letters.suffix(4))"
    }

    static func nonce() -> [UInt8] {
        var random = SystemRandomNumberGenerator()
        return random.bytes(nonceBytes)
    }

    /// Returns the hash that the joining node sends before it reveals its nonce.
    static func commitment(to nonce: [UInt8]) -> [UInt8] { Digest.sha256(nonce) }

    /// Whether the user's input matches this code, ignoring case, dashes and whitespace.
    func matches(_ typed: String) -> Bool {
        let bytes = Base32.bytes(typed.filter { $0 != "-" && !$0.isWhitespace })
        return bytes != nil && bytes == Base32.bytes(text.filter { $0 != "-" })
    }
}
