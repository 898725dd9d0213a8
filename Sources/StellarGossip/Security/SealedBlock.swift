import StellarSystem

/// An encrypted message (memberlist, `security.go`): `version nonce(12) ciphertext tag(16)`, AES in Galois/Counter Mode
/// (NIST SP 800-38D). This implementation writes version 1. It also reads version 0, whose plaintext is padded to
/// blocks of 16 (PKCS #7, RFC 5652 section 6.3).
package enum SealedBlock {
    private static let version: UInt8 = 1
    private static let paddedVersion: UInt8 = 0
    private static let blockLength = 16

    /// The number of bytes that encryption adds to the plaintext.
    package static let overhead = 1 + AESGCM.overhead

    /// A 12-byte nonce, which must never be reused with the same key. Random nonces are safe for up to 2³² messages per
    /// key (SP 800-38D section 8.3).
    package struct Nonce: Sendable, Hashable {
        package let bytes: [UInt8]
    }

    package static func seal(
        _ plaintext: [UInt8],
        key: GossipKey,
        nonce: Nonce,
        authenticating label: [UInt8]
    ) throws(WireError) -> [UInt8] {
        guard let sealed = AESGCM.seal(plaintext, key: key.bytes, nonce: nonce.bytes, label: label) else {
            throw .decryption
        }
        return [version] + sealed
    }

    /// Decrypts a block, trying every key.
    ///
    /// - Throws: ``WireError/decryption`` if no key can decrypt the block.
    package static func open(
        _ block: ArraySlice<UInt8>,
        keys: [GossipKey],
        authenticating label: [UInt8]
    ) throws(WireError) -> [UInt8] {
        guard let first = block.first, first <= version,
            let plaintext = AESGCM.open(block.dropFirst(), keys: keys.map(\.bytes), label: label)
        else { throw .decryption }
        return first == paddedVersion ? try unpadded(plaintext) : plaintext
    }

    private static func unpadded(_ plaintext: [UInt8]) throws(WireError) -> [UInt8] {
        guard let last = plaintext.last.map({ Int($0) }), (1...blockLength).contains(last), last <= plaintext.count,
            plaintext.suffix(last).allSatisfy({ Int($0) == last })
        else { throw .decryption }
        return plaintext.dropLast(last)
    }
}

extension SealedBlock.Nonce {
    package init(using random: inout some RandomNumberGenerator) {
        // Only two random words: each may cost a system call.
        let words = [random.next(), random.next()]
        self.init(
            bytes: (0..<AESGCM.nonceLength).map {
                UInt8(truncatingIfNeeded: words[$0 / 8] >> UInt64(8 * ($0 % 8)))
            }
        )
    }
}
