internal import COpenSSL

/// Loads a PEM file with a client's certificate, its authorities and its EC key, in this order.
///
/// ``TLSFiles`` has the same result in twice the time. OpenSSL 3.0 searches all its decoders for each key and certificate that it
/// reads, and would read the file three times.
enum TLSLogin {
    /// - Returns: false for any other file. ``TLSFiles`` then loads it, or says what is wrong with it.
    static func load(_ path: String, into context: OpaquePointer) -> Bool {
        defer { OpenSSLFailure.clear() }
        let blocks = PEMBlock.all(in: path)
        guard blocks.count >= 3, blocks.last?.label == PEM_STRING_PKCS8INF,
            blocks.dropLast().allSatisfy({ $0.label == PEM_STRING_X509 })
        else { return false }
        for (index, block) in blocks.dropLast().enumerated() {
            guard let certificate = block.decode({ d2i_X509(nil, $0, $1) }) else { return false }
            defer { X509_free(certificate) }
            let result =
                index == 0
                ? SSL_CTX_use_certificate(context, certificate)
                : X509_STORE_add_cert(SSL_CTX_get_cert_store(context), certificate)
            guard result == 1 else { return false }
        }
        guard let key = blocks.last?.decode({ d2i_PrivateKey(EVP_PKEY_EC, nil, $0, $1) }) else { return false }
        defer { EVP_PKEY_free(key) }
        return SSL_CTX_use_PrivateKey(context, key) == 1 && SSL_CTX_check_private_key(context) == 1
    }
}

/// One part of a PEM file (RFC 7468, section 2).
private struct PEMBlock {
    /// What follows `BEGIN`.
    var label: String
    /// DER.
    var bytes: [UInt8]

    /// Those up to the first that is not valid; none if the file cannot be read.
    static func all(in path: String) -> [PEMBlock] {
        guard let file = BIO_new_file(path, "r") else { return [] }
        defer { BIO_free(file) }
        var blocks: [PEMBlock] = []
        var label: UnsafeMutablePointer<CChar>?
        var header: UnsafeMutablePointer<CChar>?
        var bytes: UnsafeMutablePointer<UInt8>?
        var count = 0
        while PEM_read_bio(file, &label, &header, &bytes, &count) == 1 {
            let text = label.map { String(cString: $0) } ?? ""
            blocks.append(PEMBlock(label: text, bytes: Array(UnsafeBufferPointer(start: bytes, count: count))))
            CRYPTO_free(label, #file, #line)
            CRYPTO_free(header, #file, #line)
            CRYPTO_free(bytes, #file, #line)
        }
        return blocks
    }

    /// - Parameter decoder: one of OpenSSL's `d2i` functions.
    func decode(_ decoder: (UnsafeMutablePointer<UnsafePointer<UInt8>?>, Int) -> OpaquePointer?) -> OpaquePointer? {
        bytes.withUnsafeBufferPointer { buffer in
            var start = buffer.baseAddress
            return decoder(&start, buffer.count)
        }
    }
}
