internal import CStellarOpenSSL
internal import StellarPlatform

/// A certificate authority (CA): a certificate and its private key.
///
/// All certificates are valid from 1970, so a host with a slow clock never rejects one as not yet valid.
package struct CertificateAuthority: Sendable, Hashable {
    /// The CA certificate in PEM format.
    package var certificate: String
    /// The private key in PEM format.
    package var key: String

    package init(certificate: String, key: String) {
        (self.certificate, self.key) = (certificate, key)
    }

    /// Parses a file that holds both the certificate and the key. A single file keeps them consistent.
    package init?(file text: String) {
        guard let start = text.firstRange(of: "-----BEGIN PRIVATE KEY-----")?.lowerBound else { return nil }
        self.init(certificate: String(text[..<start]), key: String(text[start...]))
    }

    /// Creates a CA without a key from an untrusted peer's PEM text. Keeps only the first certificate, because
    /// ``fingerprint`` covers no others.
    package init(announced text: String) { self.init(certificate: Certificate(pem: text)?.pem ?? "", key: "") }

    package var file: String { certificate + key }

    /// The `notAfter` value for a certificate that never expires (RFC 5280, section 4.1.2.5).
    private static let noEnd = "99991231235959Z"

    /// Creates a self-signed CA with a new key.
    package static func make(name: String) throws(CertificateError) -> CertificateAuthority {
        let key = try KeyPair()
        let certificate = try Certificate(subject: name, publicKey: key.pointer, end: noEnd)
        try certificate.add(NID_basic_constraints, "critical,CA:TRUE")
        try certificate.add(NID_key_usage, "critical,keyCertSign,cRLSign")
        // An OCTET STRING of 20 bytes (RFC 5280, section 4.2.1.2).
        try certificate.add(NID_subject_key_identifier, "DER:0414\(certificate.keyIdentifier)")
        return CertificateAuthority(certificate: try certificate.signed(by: key, as: certificate), key: key.pem)
    }

    /// Issues a client certificate.
    ///
    /// - Parameters:
    ///   - subject: The common name, for display only. Truncated to 64 characters.
    ///   - uri: The URI subject alternative name, which identifies the holder.
    ///   - isServer: Whether the certificate is also valid for server authentication.
    ///   - publicKey: A P-256 public key, as a DER-encoded SubjectPublicKeyInfo.
    ///   - expiry: The expiry time in seconds since 1970, or nil for no expiry.
    /// - Returns: The certificate in PEM format.
    package func issue(
        subject: String,
        uri: String,
        isServer: Bool,
        publicKey: [UInt8],
        expiry: Int64? = nil
    ) throws(CertificateError) -> String {
        // In OpenSSL's configuration a comma begins another name.
        guard uri.utf8.allSatisfy({ (0x21...0x7E).contains($0) && $0 != UInt8(ascii: ",") }) else {
            throw CertificateError("invalid URI \"\(uri)\"")
        }
        let usage = isServer ? "serverAuth,clientAuth" : "clientAuth"
        return try sign(publicKey, subject: subject, names: ["URI:\(uri)"], usage: usage, expiry: expiry)
    }

    /// Issues a certificate for an HTTPS server. It does not expire, and has no URI, so it gives no access to the
    /// cluster.
    ///
    /// - Parameters:
    ///   - hosts: DNS names and IP addresses. Other entries are ignored.
    ///   - publicKey: A P-256 public key, as a DER-encoded SubjectPublicKeyInfo.
    /// - Returns: The certificate in PEM format.
    package func issue(forHosts hosts: [String], publicKey: [UInt8]) throws(CertificateError) -> String {
        let names = hosts.compactMap { host -> String? in
            var bytes = [UInt8](repeating: 0, count: 16)
            if inet_pton(AF_INET, host, &bytes) == 1 || inet_pton(AF_INET6, host, &bytes) == 1 { return "IP:\(host)" }
            return host.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || ".-".contains($0)) }
                ? "DNS:\(host)" : nil
        }
        return try sign(publicKey, subject: "Stellar gateway", names: names, usage: "serverAuth", expiry: nil)
    }

    private func sign(
        _ publicKey: [UInt8],
        subject: String,
        names: [String],
        usage: String,
        expiry: Int64?
    ) throws(CertificateError) -> String {
        guard let signer = KeyPair(pem: key), let issuer = Certificate(pem: certificate) else {
            throw CertificateError("the CA certificate or key is invalid")
        }
        let subjectKey = try PublicKey(publicKey)
        let end = expiry.map(Self.time) ?? Self.noEnd
        // RFC 5280, appendix A.1.
        let subject = String(subject.prefix(64))
        let certificate = try Certificate(subject: subject, publicKey: subjectKey.pointer, end: end)
        try certificate.add(NID_basic_constraints, "critical,CA:FALSE")
        // A SEQUENCE with only the keyIdentifier field (RFC 5280, section 4.2.1.1).
        try certificate.add(NID_authority_key_identifier, "DER:30168014\(issuer.keyIdentifier)")
        try certificate.add(NID_ext_key_usage, usage)
        try certificate.add(NID_subject_alt_name, names.joined(separator: ","))
        return try certificate.signed(by: signer, as: issuer)
    }

    /// Formats a Unix time as an ASN.1 GeneralizedTime, such as `20261223175200Z`.
    private static func time(_ seconds: Int64) -> String {
        var (clock, parts) = (time_t(clamping: max(0, min(seconds, 253_402_300_799))), tm())
        gmtime_r(&clock, &parts)
        let fields = [
            Int(parts.tm_mon) + 1, Int(parts.tm_mday), Int(parts.tm_hour), Int(parts.tm_min), Int(parts.tm_sec),
        ]
        return "\(Int(parts.tm_year) + 1900)" + fields.map { ($0 < 10 ? "0" : "") + "\($0)" }.joined() + "Z"
    }

    /// The SHA-256 fingerprint of the CA certificate.
    package var fingerprint: [UInt8] { Certificate(pem: certificate)?.fingerprint ?? [] }
}
