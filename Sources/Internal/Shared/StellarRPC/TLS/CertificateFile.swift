internal import CStellarOpenSSL
internal import StellarPlatform

/// A summary of the first certificate in a PEM file.
package struct CertificateFile: Sendable, Hashable {
    /// The distinguished name in the form of RFC 2253: `CN=R11,O=Let's Encrypt,C=US`.
    package var issuer: String
    /// The start of the validity period, in seconds since 1970.
    package var start: Int64
    /// The expiry time, in seconds since 1970.
    package var expiry: Int64
    /// The file's modification time, in seconds since 1970.
    package var written: Int64

    /// Reads the file at `path`. Returns nil if it contains no certificate.
    ///
    /// - Parameter host: If set, the certificate must also be valid for this host name.
    package init?(_ path: String, for host: String? = nil) {
        defer { OpenSSLFailure.clear() }
        var status = stat()
        guard stat(path, &status) == 0, let file = BIO_new_file(path, "r") else { return nil }
        defer { BIO_free(file) }
        guard let certificate = PEM_read_bio_X509(file, nil, nil, nil) else { return nil }
        defer { X509_free(certificate) }
        if let host, X509_check_host(certificate, host, host.utf8.count, 0, nil) != 1 { return nil }
        var (start, end) = (tm(), tm())
        guard ASN1_TIME_to_tm(X509_get0_notBefore(certificate), &start) == 1,
            ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &end) == 1
        else { return nil }
        issuer = X509_get_issuer_name(certificate).map(RPCPeerCertificate.text(of:)) ?? ""
        (self.start, expiry) = (Int64(timegm(&start)), Int64(timegm(&end)))
        written = Int64(status.modificationTime.tv_sec)
    }
}
