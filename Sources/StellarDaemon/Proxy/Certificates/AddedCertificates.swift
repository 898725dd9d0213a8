import Glibc
import StellarCore
import StellarRPC
import StellarState

/// Certificates that people gave the cluster. Each is one file with its key in Caddy's storage, which ``SharedCertificates`` gives
/// to all nodes.
struct AddedCertificates: Sendable {
    static let file = "certificate-and-key.pem"
    /// Takes the place of a deleted certificate. If the file were gone, another node would bring it back.
    private static let deleted = "deleted\n"

    var storage: CaddyStorage

    /// The paths of the files, by host.
    func all() -> [String: String] {
        storage.names("added").filter(SharedPlace.isName).reduce(into: [:]) { paths, host in
            let path = "\(storage.directory)/added/\(host)/\(Self.file)"
            var status = stat()
            if stat(path, &status) == 0, status.st_size > Self.deleted.utf8.count { paths[host] = path }
        }
    }

    /// Checks that Caddy can serve a host with a certificate.
    ///
    /// - Parameter text: the chain and its key, in PEM.
    /// - Throws: ``DiskError``.
    func check(_ text: String, for host: String, by caddy: CaddyProgram) async throws {
        func refusal(_ reason: String) -> DiskError {
            DiskError(.invalidArgument, "cannot add the certificate of \(host): \(reason)")
        }
        guard text.utf8.count < CaddyStorage.maximumBytes else {
            throw refusal("with its key it must have less than \(CaddyStorage.maximumBytes >> 10) KiB")
        }
        let path = "\(caddy.user.dataDirectory)/.check-\(UInt64.random(in: 0 ... .max))"
        try caddy.user.prepare()
        try Disk.replace(path, with: text, mode: 0o600)
        defer { unlink(path) }
        guard CertificateFile(path) != nil else { throw refusal("there is no certificate in PEM") }
        guard let found = CertificateFile(path, for: host) else { throw refusal("it is for other names") }
        guard found.expiry > WallClock.now() else { throw refusal("it expired at \(WallClock.rfc3339(found.expiry))") }
        if let reason = try await caddy.problem(with: CaddyConfiguration.KeyPair(certificate: text, key: text)) {
            throw refusal(reason)
        }
    }

    /// - Parameter text: nil deletes the certificate.
    func set(_ text: String?, for host: String) throws {
        guard text != nil || all()[host] != nil else {
            throw DiskError(.notFound, "nobody added a certificate for \(host) (see: sctl proxy certs)")
        }
        guard let place = SharedPlace("added/\(host)") else {
            throw DiskError(.invalidArgument, "\"\(host)\" is not a host name")
        }
        // It must be the later one, also where another node's clock is ahead. The proxy compares seconds.
        let written = max(WallClock.nanoseconds(), (storage.date(of: place) ?? 0) + 1_000_000_000)
        try storage.write(SharedFiles(written: written, texts: [Self.file: text ?? Self.deleted]), to: place)
    }
}
