import Glibc
import StellarRPC
import StellarSystem

/// Lists the host names that have a valid certificate from one CA. Expired certificates can stay on disk for months, while
/// their names may already lead to another server.
struct IssuedNames {
    /// Avoids parsing unchanged files, of which a wildcard host can have thousands.
    private var known: [String: (modified: Int, expiry: Int64)] = [:]

    /// - Parameter now: In seconds since 1970.
    mutating func read(in directory: String, now: Int64) -> [String] {
        let previous = known
        known = [:]
        for name in (try? Disk.names(in: directory)) ?? [] {
            let path = "\(directory)/\(name)/\(name).crt"
            var status = stat()
            guard lstat(path, &status) == 0 else { continue }
            if let entry = previous[name], entry.modified == status.st_mtim.tv_sec {
                known[name] = entry
            } else if let file = CertificateFile(path) {
                known[name] = (status.st_mtim.tv_sec, file.expiry)
            }
        }
        return known.filter { $0.value.expiry > now }.map { $0.key }
    }
}
