package import StellarCore
package import StellarRPC
import StellarState
import StellarSystem

/// The state of an HTTPS host name's certificate, read from Caddy's files.
package struct HostCertificate: Sendable, Hashable {
    /// How many seconds a failed challenge explains later errors. Let's Encrypt limits failed validations per hour.
    private static let challengeLifetime: Int64 = 3600
    private static let advice = "Check that the A and AAAA records point to this cluster, and ports 80 and 443 are open"

    /// The name that a client requested. A wildcard host can have several.
    package var host: String
    /// nil if it has no certificate yet.
    package var file: CertificateFile?
    /// The error from the latest order; nil if it did not fail.
    package var problem: String?

    /// The certificate's validity period, in seconds since 1970. It is nil for the cluster's own CA, whose certificates
    /// last for hours and are renewed only when a client connects.
    package var monitoredPeriod: ClosedRange<Int64>? {
        guard let file, !file.issuer.hasPrefix("CN=Stellar") else { return nil }
        return min(file.start, file.expiry)...file.expiry
    }

    /// Describes a host name that has no certificate because its order failed. Names under a wildcard are ignored,
    /// because any client can request them.
    package static func problem(_ routes: ProxyRoutes, in directory: String) -> String? {
        let secure = routes.secure
        // Usually no order has failed, so no certificate needs to be read.
        guard !secure.isDisjoint(with: failures(in: "\(directory)/logs").keys) else { return nil }
        for certificate in list(routes, in: directory) where certificate.file == nil {
            guard let reason = certificate.problem, secure.contains(certificate.host) else { continue }
            return "\(certificate.host) has no certificate: \(reason)"
        }
        return nil
    }

    /// - Parameters:
    ///   - unusable: why a user's certificate cannot be used.
    ///   - directory: `<DataDir>/proxy`.
    package static func list(
        _ routes: ProxyRoutes,
        unusable: [Endpoint.HTTP.Certificate: String] = [:],
        in directory: String
    ) -> [HostCertificate] {
        let secure = routes.secure
        guard !secure.isEmpty else { return [] }
        func isServed(_ name: String) -> Bool {
            secure.contains(name) || secure.contains(ProxyPlace.wildcard(above: name))
        }
        var files = ordered(below: "\(directory)/storage/certificates").filter { isServed($0.key) }
        var failures = failures(in: "\(directory)/logs").filter { isServed($0.key) }
        for (host, source) in routes.certificates {
            guard case .files(let path, _) = source else { continue }
            files[host] = CertificateFile(path)
            failures[host] = unusable[source].map { (.max, $0) }
        }
        let names = Set(files.keys).union(failures.keys).union(secure.filter { !$0.hasPrefix("*.") })
        return names.sorted().map { name in
            let failure = failures[name].flatMap { $0.time > files[name]?.written ?? 0 ? $0.reason : nil }
            return HostCertificate(host: name, file: files[name], problem: failure)
        }
    }

    /// Returns the certificates that Caddy obtained, from `<issuer>/<name>/<name>.crt`. If several issuers have one,
    /// the newest wins.
    private static func ordered(below directory: String) -> [String: CertificateFile] {
        var files: [String: CertificateFile] = [:]
        for issuer in (try? Disk.names(in: directory)) ?? [] {
            for name in (try? Disk.names(in: "\(directory)/\(issuer)")) ?? [] {
                guard let file = CertificateFile("\(directory)/\(issuer)/\(name)/\(name).crt"),
                    file.written >= files[name]?.written ?? 0
                else { continue }
                files[name] = file
            }
        }
        return files
    }

    /// Returns the time (seconds since 1970) and reason of the latest failed order for each name.
    private static func failures(in logs: String) -> [String: (time: Int64, reason: String)] {
        var failures: [String: (time: Int64, reason: String)] = [:]
        // An order tries each type of challenge, and its own error may only say that no type is left.
        var challenges: [String: CaddyLog.Entry] = [:]
        for entry in CaddyLog(directory: logs).entries() where !entry.host.isEmpty {
            if entry.message == "challenge failed", !entry.error.isEmpty { challenges[entry.host] = entry }
            guard entry.message == "could not get certificate from issuer" else { continue }
            var reason = entry.error
            if let challenge = challenges[entry.host], entry.time - challenge.time < challengeLifetime {
                let cause = "validation failed: \(challenge.error). \(advice)"
                // Repeated failures lead to a rate limit, which must not hide their cause.
                reason = entry.error.contains("solving challenge") ? cause : "\(cause). Latest error: \(entry.error)"
            }
            failures[entry.host] = (entry.time, reason.withoutRemedies)
        }
        return failures
    }
}
