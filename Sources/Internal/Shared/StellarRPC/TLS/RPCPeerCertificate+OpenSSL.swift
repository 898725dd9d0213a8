internal import CStellarOpenSSL
internal import StellarPlatform

extension RPCPeerCertificate {
    /// Reads an `X509` without taking ownership of it. Invalid UTF-8 is replaced.
    init?(_ certificate: OpaquePointer) {
        guard let subject = X509_get_subject_name(certificate), let fingerprint = Self.sha256(certificate) else {
            return nil
        }
        self.init(
            subject: Self.text(of: subject),
            commonName: Self.commonName(of: subject),
            alternativeNames: Self.alternativeNames(of: certificate),
            fingerprint: fingerprint.hexadecimal
        )
        keyFingerprint = Digest.sha256(Self.publicKey(of: certificate)).hexadecimal
        var end = tm()
        if ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &end) == 1 { expiry = Int64(timegm(&end)) }
    }

    /// A SubjectPublicKeyInfo in DER.
    static func publicKey(of certificate: OpaquePointer) -> [UInt8] {
        MemoryBIO.bytes { i2d_X509_PUBKEY_bio($0, X509_get_X509_PUBKEY(certificate)) }
    }

    /// Returns the SHA-256 digest of the certificate's DER encoding.
    static func sha256(_ certificate: OpaquePointer) -> [UInt8]? {
        var digest = [UInt8](repeating: 0, count: Int(EVP_MAX_MD_SIZE))
        var length: CUnsignedInt = 0
        guard X509_digest(certificate, EVP_sha256(), &digest, &length) == 1 else { return nil }
        return Array(digest.prefix(Int(length)))
    }

    /// A distinguished name in the form of RFC 2253.
    static func text(of name: OpaquePointer) -> String {
        MemoryBIO.text { X509_NAME_print_ex($0, name, 0, COpenSSL_XN_FLAG_RFC2253_UTF8()) }
    }

    private static func commonName(of name: OpaquePointer) -> String? {
        var last: CInt = -1
        while case let next = X509_NAME_get_index_by_NID(name, NID_commonName, last), next >= 0 { last = next }
        guard last >= 0, let string = X509_NAME_ENTRY_get_data(X509_NAME_get_entry(name, last)) else { return nil }
        var utf8: UnsafeMutablePointer<UInt8>?
        let length = ASN1_STRING_to_UTF8(&utf8, string)
        guard length >= 0, let utf8 else { return nil }
        defer { CRYPTO_free(utf8, #file, #line) }
        return String(decoding: UnsafeBufferPointer(start: utf8, count: Int(length)), as: UTF8.self)
    }

    private static func alternativeNames(of certificate: OpaquePointer) -> [AlternativeName] {
        guard let list = X509_get_ext_d2i(certificate, NID_subject_alt_name, nil, nil) else { return [] }
        let names = OpaquePointer(list)
        defer { COpenSSL_GENERAL_NAMES_free(names) }
        return (0..<max(0, COpenSSL_sk_GENERAL_NAME_num(names))).compactMap { index in
            var kind: CInt = 0
            var length: CInt = 0
            guard let start = COpenSSL_GENERAL_NAME_string(COpenSSL_sk_GENERAL_NAME_value(names, index), &kind, &length)
            else { return nil }
            let bytes = UnsafeBufferPointer(start: start, count: max(0, Int(length)))
            switch kind {
            case GEN_DNS: return .dns(String(decoding: bytes, as: UTF8.self))
            case GEN_URI: return .uri(String(decoding: bytes, as: UTF8.self))
            case GEN_EMAIL: return .email(String(decoding: bytes, as: UTF8.self))
            case GEN_IPADD: return address(bytes).map { .ip($0) }
            default: return nil
            }
        }
    }

    /// Formats a 4-byte or 16-byte IP address. Returns nil for any other length.
    private static func address(_ bytes: UnsafeBufferPointer<UInt8>) -> String? {
        guard bytes.count == 4 || bytes.count == 16 else { return nil }
        var text = [CChar](repeating: 0, count: Int(INET6_ADDRSTRLEN))
        let family = bytes.count == 4 ? AF_INET : AF_INET6
        guard inet_ntop(family, bytes.baseAddress, &text, socklen_t(text.count)) != nil else { return nil }
        return String(decoding: text.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }
}
