internal import COpenSSL
internal import StellarPlatform

/// An authority that makes certificates: a certificate and its key.
///
/// No certificate begins later than 1970, so that no clock is too early for it.
package struct CertificateAuthority: Sendable, Hashable {
    /// PEM: its certificate, and during a change of the authority also that of the other one, which is accepted as well.
    package var certificate: String
    /// PEM.
    package var key: String

    package init(certificate: String, key: String) {
        (self.certificate, self.key) = (certificate, key)
    }

    /// Reads certificates and key, which are in one file, so that they never differ.
    package init?(file text: String) {
        guard let start = text.firstRange(of: "-----BEGIN PRIVATE KEY-----")?.lowerBound else { return nil }
        self.init(certificate: String(text[..<start]), key: String(text[start...]))
    }

    /// What a stranger says is its authority: only the first certificate, as ``fingerprint`` covers no other.
    package init(announced text: String) { self.init(certificate: Certificate(pem: text)?.pem ?? "", key: "") }

    package var file: String { certificate + key }

    /// The end of one that does not expire (RFC 5280, section 4.1.2.5).
    private static let noEnd = "99991231235959Z"

    /// Makes a new one.
    package static func make(name: String) throws(CertificateError) -> CertificateAuthority {
        let key = try KeyPair()
        let certificate = try Certificate(subject: name, publicKey: key.pointer, end: noEnd)
        try certificate.add(NID_basic_constraints, "critical,CA:TRUE")
        try certificate.add(NID_key_usage, "critical,keyCertSign,cRLSign")
        return CertificateAuthority(certificate: try certificate.signed(by: key, as: certificate), key: key.pem)
    }

    /// Makes a certificate for clients.
    ///
    /// - Parameters:
    ///   - subject: its common name, of which people read the first 64 characters.
    ///   - uri: the name that counts.
    ///   - isServer: whether it is for servers, too.
    ///   - publicKey: a SubjectPublicKeyInfo in DER, of P-256.
    ///   - expiry: in seconds since 1970; nil for none.
    /// - Returns: PEM.
    package func issue(
        subject: String,
        uri: String,
        isServer: Bool,
        publicKey: [UInt8],
        expiry: Int64? = nil
    ) throws(CertificateError) -> String {
        guard let signer = KeyPair(pem: key), let issuer = Certificate(pem: certificate) else {
            throw CertificateError("the authority's certificate or key cannot be used")
        }
        // In OpenSSL's configuration a comma begins another name.
        guard uri.utf8.allSatisfy({ (0x21...0x7E).contains($0) && $0 != UInt8(ascii: ",") }) else {
            throw CertificateError("\(uri) is no URI")
        }
        let subjectKey = try PublicKey(publicKey)
        let end = expiry.map(Self.time) ?? Self.noEnd
        // RFC 5280, appendix A.1.
        let subject = String(subject.prefix(64))
        let certificate = try Certificate(subject: subject, publicKey: subjectKey.pointer, end: end)
        try certificate.add(NID_basic_constraints, "critical,CA:FALSE")
        try certificate.add(NID_ext_key_usage, isServer ? "serverAuth,clientAuth" : "clientAuth")
        try certificate.add(NID_subject_alt_name, "URI:\(uri)")
        return try certificate.signed(by: signer, as: issuer)
    }

    /// Issues a certificate for an HTTPS server. It does not expire, and has no URI, so it gives no access to the cluster.
    ///
    /// - Parameters:
    ///   - hosts: DNS names and IP addresses. Anything else is left out.
    ///   - publicKey: a SubjectPublicKeyInfo in DER, of P-256.
    /// - Returns: PEM.
    package func issue(forHosts hosts: [String], publicKey: [UInt8]) throws(CertificateError) -> String {
        guard let signer = KeyPair(pem: key), let issuer = Certificate(pem: certificate) else {
            throw CertificateError("the authority's certificate or key cannot be used")
        }
        let names = hosts.compactMap { host -> String? in
            var bytes = [UInt8](repeating: 0, count: 16)
            if inet_pton(AF_INET, host, &bytes) == 1 || inet_pton(AF_INET6, host, &bytes) == 1 { return "IP:\(host)" }
            return host.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || ".-".contains($0)) }
                ? "DNS:\(host)" : nil
        }
        let subjectKey = try PublicKey(publicKey)
        let certificate = try Certificate(subject: "Stellar gateway", publicKey: subjectKey.pointer, end: Self.noEnd)
        try certificate.add(NID_basic_constraints, "critical,CA:FALSE")
        try certificate.add(NID_ext_key_usage, "serverAuth")
        try certificate.add(NID_subject_alt_name, names.joined(separator: ","))
        return try certificate.signed(by: signer, as: issuer)
    }

    /// `20261223175200Z`
    private static func time(_ seconds: Int64) -> String {
        var (clock, parts) = (time_t(clamping: max(0, min(seconds, 253_402_300_799))), tm())
        gmtime_r(&clock, &parts)
        let fields = [
            Int(parts.tm_mon) + 1, Int(parts.tm_mday), Int(parts.tm_hour), Int(parts.tm_min), Int(parts.tm_sec),
        ]
        return "\(Int(parts.tm_year) + 1900)" + fields.map { ($0 < 10 ? "0" : "") + "\($0)" }.joined() + "Z"
    }

    /// SHA-256 of its certificate.
    package var fingerprint: [UInt8] { Certificate(pem: certificate)?.fingerprint ?? [] }
}
