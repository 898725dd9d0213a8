internal import CStellarOpenSSL

/// A P-256 key pair.
package final class KeyPair {
    let pointer: OpaquePointer

    /// Generates a new key pair.
    package init() throws(CertificateError) {
        guard let pointer = COpenSSL_EVP_EC_gen("P-256") else {
            throw CertificateError("OpenSSL cannot create a P-256 key")
        }
        self.pointer = pointer
    }

    /// Parses a PEM-encoded private key.
    ///
    /// - Returns: nil if the text has no key.
    package init?(pem: String) {
        defer { ERR_clear_error() }
        guard let bio = MemoryBIO(pem), let pointer = PEM_read_bio_PrivateKey(bio.pointer, nil, nil, nil) else {
            return nil
        }
        self.pointer = pointer
    }

    deinit { EVP_PKEY_free(pointer) }

    /// The private key as unencrypted PKCS #8 in PEM format.
    package var pem: String {
        MemoryBIO.text { PEM_write_bio_PrivateKey($0, pointer, nil, nil, 0, nil, nil) }
    }

    /// The public key as a SubjectPublicKeyInfo in DER.
    package var publicKey: [UInt8] { MemoryBIO.bytes { i2d_PUBKEY_bio($0, pointer) } }

    /// The maximum size of a signature: two 33-byte integers in a DER sequence.
    package static let maximumSignatureBytes = 72

    /// Returns a DER-encoded ECDSA signature over the message's SHA-256 digest (RFC 3279, section 2.2.3).
    package func signature(of message: [UInt8]) throws(CertificateError) -> [UInt8] {
        var count = Self.maximumSignatureBytes
        var signature = [UInt8](repeating: 0, count: count)
        let context = EVP_MD_CTX_new()
        defer { EVP_MD_CTX_free(context) }
        guard let context, EVP_DigestSignInit(context, nil, EVP_sha256(), nil, pointer) == 1,
            EVP_DigestSign(context, &signature, &count, message, message.count) == 1
        else { throw CertificateError("OpenSSL cannot sign with this key") }
        return Array(signature.prefix(count))
    }
}

/// A P-256 public key received from another host.
package final class PublicKey {
    /// The maximum input size. A P-256 SubjectPublicKeyInfo is 91 bytes.
    private static let maximumBytes = 128

    let pointer: OpaquePointer

    /// - Parameter bytes: a SubjectPublicKeyInfo in DER.
    package init(_ bytes: [UInt8]) throws(CertificateError) {
        defer { ERR_clear_error() }
        let pointer =
            bytes.count > Self.maximumBytes
            ? nil
            : bytes.withUnsafeBufferPointer { buffer in
                var start = buffer.baseAddress
                return d2i_PUBKEY(nil, &start, buffer.count)
            }
        guard let pointer else { throw CertificateError("not a DER-encoded public key") }
        self.pointer = pointer
        guard EVP_PKEY_get_base_id(pointer) == EVP_PKEY_EC, EVP_PKEY_get_bits(pointer) == 256 else {
            throw CertificateError("the public key is not a P-256 key")
        }
    }

    deinit { EVP_PKEY_free(pointer) }

    /// Returns whether `signature` is a valid signature of `message` for this key.
    package func verifies(_ signature: [UInt8], of message: [UInt8]) -> Bool {
        guard let context = EVP_MD_CTX_new() else { return false }
        defer {
            EVP_MD_CTX_free(context)
            ERR_clear_error()
        }
        return EVP_DigestVerifyInit(context, nil, EVP_sha256(), nil, pointer) == 1
            && EVP_DigestVerify(context, signature, signature.count, message, message.count) == 1
    }
}

/// An error parsing, creating or using a key or certificate.
package struct CertificateError: Error, Sendable, Hashable, CustomStringConvertible {
    package let description: String

    init(_ description: String) { self.description = description }
}
