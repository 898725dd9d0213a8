internal import CStellarOpenSSL

/// A fast path for loading a PEM file that holds a client certificate, its CAs and its EC key, in that order.
///
/// ``TLSFiles`` gives the same result but takes twice as long, because it reads the file three times and OpenSSL 3.0
/// searches all its decoders for each key and certificate.
enum TLSLogin {
    /// - Returns: `false` if the file has any other layout. ``TLSFiles`` then loads it or reports the error.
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
    /// The label after `BEGIN`, such as `CERTIFICATE`.
    var label: String
    /// The DER-encoded contents.
    var bytes: [UInt8]

    /// Returns the file's blocks up to the first invalid one, or none if the file cannot be read.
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
