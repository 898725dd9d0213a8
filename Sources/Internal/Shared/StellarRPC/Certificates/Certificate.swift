internal import CStellarOpenSSL
import StellarPlatform

/// An X.509 certificate, either parsed or under construction.
package final class Certificate {
    /// The `notBefore` time of every new certificate: the Unix epoch.
    private static let start = "19700101000000Z"

    private let pointer: OpaquePointer

    init(subject: String, publicKey: OpaquePointer, end: String) throws(CertificateError) {
        guard let pointer = X509_new() else { throw CertificateError("OpenSSL is out of memory") }
        self.pointer = pointer
        var random = SystemRandomNumberGenerator()
        X509_set_version(pointer, 2)  // 3: versions count from 0
        ASN1_INTEGER_set_uint64(X509_get_serialNumber(pointer), random.next() >> 1)
        guard ASN1_TIME_set_string_X509(X509_getm_notBefore(pointer), Self.start) == 1,
            ASN1_TIME_set_string_X509(X509_getm_notAfter(pointer), end) == 1,
            X509_NAME_add_entry_by_txt(
                X509_get_subject_name(pointer),
                "CN",
                MBSTRING_UTF8,
                Array(subject.utf8),
                CInt(subject.utf8.count),
                -1,
                0
            ) == 1, X509_set_pubkey(pointer, publicKey) == 1
        else { throw CertificateError("OpenSSL cannot create a certificate for \(subject)") }
    }

    /// - Returns: nil if the text has no certificate.
    package init?(pem: String) {
        defer { ERR_clear_error() }
        guard let bio = MemoryBIO(pem), let pointer = PEM_read_bio_X509(bio.pointer, nil, nil, nil) else { return nil }
        self.pointer = pointer
    }

    deinit { X509_free(pointer) }

    /// The subject's common name; empty if there is none.
    package var commonName: String { RPCPeerCertificate(pointer)?.commonName ?? "" }

    /// The DNS subject alternative names and the common name, in lower case.
    package var hostNames: Set<String> {
        var names: Set = [commonName.lowercased()]
        for case .dns(let name) in RPCPeerCertificate(pointer)?.alternativeNames ?? [] {
            names.insert(name.lowercased())
        }
        return names
    }

    /// The URI subject alternative names.
    package var uris: [String] { RPCPeerCertificate(pointer)?.uris ?? [] }

    /// The SHA-256 digest of the DER encoding.
    package var fingerprint: [UInt8] { RPCPeerCertificate.sha256(pointer) ?? [] }

    /// A SubjectPublicKeyInfo in DER.
    package var publicKey: [UInt8] { RPCPeerCertificate.publicKey(of: pointer) }

    /// A 20-byte hash of the public key, in hexadecimal. Verifiers need it to choose between CAs that have the same name.
    var keyIdentifier: String { String(Digest.sha256(publicKey).hexadecimal.prefix(40)) }

    /// The start of the validity period in seconds since 1970, or 0 if the date is invalid.
    package var validFrom: Int64 {
        var time = tm()
        return ASN1_TIME_to_tm(X509_get0_notBefore(pointer), &time) == 1 ? Int64(timegm(&time)) : 0
    }

    /// The expiry time in seconds since 1970, or 0 if the date is invalid.
    package var expiry: Int64 { RPCPeerCertificate(pointer)?.expiry ?? 0 }

    /// Adds an extension.
    ///
    /// - Parameter value: The extension in x509v3_config(5) syntax. It must not contain unvalidated input.
    func add(_ kind: CInt, _ value: String) throws(CertificateError) {
        guard let made = X509V3_EXT_conf_nid(nil, nil, kind, value) else {
            throw CertificateError("OpenSSL cannot create the extension \(value)")
        }
        defer { X509_EXTENSION_free(made) }
        X509_add_ext(pointer, made, -1)
    }

    func signed(by key: KeyPair, as issuer: Certificate) throws(CertificateError) -> String {
        X509_set_issuer_name(pointer, X509_get_subject_name(issuer.pointer))
        guard X509_sign(pointer, key.pointer, EVP_sha256()) > 0 else {
            throw CertificateError("OpenSSL cannot sign a certificate")
        }
        return pem
    }

    /// The PEM encoding of this certificate only, without any other blocks from the original text.
    package var pem: String { MemoryBIO.text { PEM_write_bio_X509($0, pointer) } }
}
