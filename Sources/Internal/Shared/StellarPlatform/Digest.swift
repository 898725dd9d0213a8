#if Libraries
import CStellarOpenSSL

/// Computes a SHA-2 hash (FIPS 180-4), at once or incrementally.
package struct Digest: ~Copyable {
    private let context = EVP_MD_CTX_new()

    /// - Parameter bits: The size of the hash: 256, 384 or 512.
    package init(bits: Int = 256) {
        EVP_DigestInit_ex(context, bits == 512 ? EVP_sha512() : bits == 384 ? EVP_sha384() : EVP_sha256(), nil)
    }

    deinit { EVP_MD_CTX_free(context) }

    package mutating func update(_ bytes: some ContiguousBytes) {
        _ = bytes.withUnsafeBytes { [context] in EVP_DigestUpdate(context, $0.baseAddress, $0.count) }
    }

    /// Returns the hash, and starts a new one.
    package mutating func finish() -> [UInt8] {
        var hash = [UInt8](repeating: 0, count: Int(EVP_MAX_MD_SIZE))
        var count: UInt32 = 0
        EVP_DigestFinal_ex(context, &hash, &count)
        EVP_DigestInit_ex(context, nil, nil)
        return Array(hash.prefix(Int(count)))
    }

    package static func sha256(_ bytes: [UInt8]) -> [UInt8] { bytes.withUnsafeBytes { sha256(buffer: $0) } }

    package static func sha256(buffer: UnsafeRawBufferPointer) -> [UInt8] {
        var digest = Digest()
        digest.update(buffer)
        return digest.finish()
    }

    /// Compares two digests of the same length in constant time.
    package static func isEqual(_ one: [UInt8], _ other: [UInt8]) -> Bool {
        one.count == other.count && CRYPTO_memcmp(one, other, one.count) == 0
    }
}
#endif

extension Sequence<UInt8> {
    /// The bytes as a lowercase hexadecimal string.
    package var hexadecimal: String {
        let digits = Array("0123456789abcdef".utf8)
        var text: [UInt8] = []
        for byte in self {
            text.append(digits[Int(byte >> 4)])
            text.append(digits[Int(byte & 15)])
        }
        return String(decoding: text, as: UTF8.self)
    }
}
