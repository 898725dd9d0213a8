import CStellarOpenSSL

/// AES in Galois/Counter Mode (NIST SP 800-38D), from OpenSSL. A sealed message is `nonce(12) ciphertext tag(16)`.
///
/// Keys have 16, 24 or 32 bytes. The *label* is associated data: it is not stored in the message, and a message opens only
/// with the label that it was sealed with.
package enum AESGCM {
    package static let nonceLength = 12
    private static let tagLength = 16

    /// How many bytes longer a sealed message is than its plaintext.
    package static let overhead = nonceLength + tagLength

    /// Encrypts a message. Returns nil if OpenSSL fails.
    ///
    /// - Parameter nonce: ``nonceLength`` bytes that are never used twice with one key.
    package static func seal(_ plaintext: [UInt8], key: [UInt8], nonce: [UInt8], label: [UInt8]) -> [UInt8]? {
        guard let cipher = cipher(for: key), let context = EVP_CIPHER_CTX_new() else { return nil }
        defer { EVP_CIPHER_CTX_free(context) }
        var ciphertext = [UInt8](repeating: 0, count: plaintext.count)
        var tag = [UInt8](repeating: 0, count: tagLength)
        var written: CInt = 0
        guard nonce.count == nonceLength, EVP_EncryptInit_ex2(context, cipher, key, nonce, nil) == 1,
            label.isEmpty || EVP_EncryptUpdate(context, nil, &written, label, CInt(label.count)) == 1,
            plaintext.isEmpty
                || EVP_EncryptUpdate(context, &ciphertext, &written, plaintext, CInt(plaintext.count)) == 1,
            EVP_EncryptFinal_ex(context, nil, &written) == 1,
            EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_GET_TAG, CInt(tagLength), &tag) == 1
        else { return nil }
        return nonce + ciphertext + tag
    }

    /// Decrypts a message with the first key that fits. Returns nil if none does, or if the message or label was changed.
    package static func open(_ sealed: ArraySlice<UInt8>, keys: [[UInt8]], label: [UInt8]) -> [UInt8]? {
        guard sealed.count >= overhead else { return nil }
        let nonce = [UInt8](sealed.prefix(nonceLength))
        let ciphertext = [UInt8](sealed.dropFirst(nonceLength).dropLast(tagLength))
        var tag = [UInt8](sealed.suffix(tagLength))
        var plaintext = [UInt8](repeating: 0, count: ciphertext.count)
        for key in keys {
            guard let cipher = cipher(for: key), let context = EVP_CIPHER_CTX_new() else { continue }
            defer { EVP_CIPHER_CTX_free(context) }
            var written: CInt = 0
            guard EVP_DecryptInit_ex2(context, cipher, key, nonce, nil) == 1,
                label.isEmpty || EVP_DecryptUpdate(context, nil, &written, label, CInt(label.count)) == 1,
                ciphertext.isEmpty
                    || EVP_DecryptUpdate(context, &plaintext, &written, ciphertext, CInt(ciphertext.count)) == 1,
                EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_SET_TAG, CInt(tagLength), &tag) == 1,
                EVP_DecryptFinal_ex(context, nil, &written) == 1
            else { continue }
            return plaintext
        }
        return nil
    }

    private static func cipher(for key: [UInt8]) -> OpaquePointer? {
        switch key.count {
        case 16: EVP_aes_128_gcm()
        case 24: EVP_aes_192_gcm()
        case 32: EVP_aes_256_gcm()
        default: nil
        }
    }
}
