import Glibc
import StellarCore
import StellarRPC
import StellarState
import StellarSystem

/// Certificates uploaded by users. Each is stored with its key as one file in Caddy's storage, and
/// ``SharedCertificates`` replicates it to all nodes.
struct UploadedCertificates: Sendable {
    static let file = "certificate-and-key.pem"
    /// The tombstone for a deleted certificate. If the file were simply removed, another node would restore it.
    private static let deleted = "deleted\n"

    var storage: CaddyStorage

    /// Returns the certificate paths, keyed by host name.
    func all() -> [String: String] {
        storage.names("added").filter(SharedStoragePath.isName).reduce(into: [:]) { paths, host in
            let path = "\(storage.directory)/added/\(host)/\(Self.file)"
            var status = stat()
            if stat(path, &status) == 0, status.st_size > Self.deleted.utf8.count { paths[host] = path }
        }
    }

    /// Checks that Caddy can use a certificate for a host name.
    ///
    /// - Parameter text: the chain and its key, in PEM.
    /// - Throws: `StellarError`.
    func check(_ text: String, for host: String, by caddy: CaddyBinary) async throws {
        func refusal(_ reason: String) -> StellarError {
            StellarError(.invalidArgument, "cannot add the certificate for \(host): \(reason)")
        }
        guard text.utf8.count < CaddyStorage.maximumBytes else {
            throw refusal("the certificate and key must total less than \(CaddyStorage.maximumBytes >> 10) KiB")
        }
        let path = "\(caddy.user.dataDirectory)/.check-\(UInt64.random(in: 0 ... .max))"
        try caddy.user.prepare()
        try Disk.replace(path, with: text, mode: 0o600)
        defer { unlink(path) }
        guard CertificateFile(path) != nil else { throw refusal("no PEM certificate found") }
        guard let found = CertificateFile(path, for: host) else { throw refusal("it does not cover this host name") }
        guard found.expiry > WallClock.now() else { throw refusal("it expired at \(WallClock.rfc3339(found.expiry))") }
        if let reason = try await caddy.problem(with: CaddyConfiguration.KeyPair(certificate: text, key: text)) {
            throw refusal(reason)
        }
    }

    /// - Parameter text: nil deletes the certificate.
    func set(_ text: String?, for host: String) throws {
        guard text != nil || all()[host] != nil else {
            throw StellarError(
                .notFound,
                "no certificate was added for \(host) (see: \(Remedy("proxy", "list", "--certs")))"
            )
        }
        guard let place = SharedStoragePath("added/\(host)") else {
            throw StellarError(.invalidArgument, "invalid host name \"\(host)\"")
        }
        // The new file must be newer even if another node's clock is ahead. The proxy compares whole seconds.
        let written = max(WallClock.nanoseconds(), (storage.date(of: place) ?? 0) + 1_000_000_000)
        try storage.write(SharedFiles(written: written, texts: [Self.file: text ?? Self.deleted]), to: place)
    }
}
