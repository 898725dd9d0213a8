import Glibc
import StellarNet

/// Where the replicas are, as files that the proxy reads: its nameserver a file with the replicas of each host and route, Caddy an
/// empty file for each host with HTTPS.
struct ProxyFiles {
    let table: ProxyTable
    private let parts: ProxyParts
    private var backends: [String: [ProxyTarget]] = [:]
    private var secure: Set<String> = []
    /// False until the files of an earlier daemon were read.
    private(set) var isCurrent = false

    init(parts: ProxyParts) {
        self.parts = parts
        table = parts.table
    }

    /// Writes what has changed. If it fails, the next call writes the rest.
    ///
    /// - Parameters:
    ///   - new: by the file's name.
    ///   - keepsOthers: whether files stay that are not in `new`.
    mutating func write(_ new: [String: [ProxyTarget]], secure hosts: Set<String>, keepsOthers: Bool) throws {
        if backends.isEmpty, !new.isEmpty { try parts.prepare() }
        if !isCurrent, access(table.directory, F_OK) == 0 {
            // What an earlier daemon left: hosts that are gone, and routes of its configuration.
            for name in try Disk.names(in: table.directory) where new[name] == nil {
                backends[name] = table.backends(name) ?? []
            }
            for name in try Disk.names(in: table.secureDirectory) where !hosts.contains(name) {
                try setTLS(name, false)
            }
        }
        isCurrent = true
        for (name, targets) in new where backends[name] != targets {
            try table.set(name, targets)
            backends[name] = targets
        }
        if !keepsOthers {
            for name in backends.keys where new[name] == nil {
                try table.set(name, nil)
                backends[name] = nil
            }
        }
        for host in hosts.symmetricDifference(secure) { try setTLS(host, hosts.contains(host)) }
        secure = hosts
    }

    /// Writes those of these files that exist.
    mutating func replace(_ new: [String: [ProxyTarget]]) throws {
        for (name, targets) in new where backends[name] ?? targets != targets {
            try table.set(name, targets)
            backends[name] = targets
        }
    }

    private func setTLS(_ host: String, _ isOn: Bool) throws {
        let path = "\(table.secureDirectory)/\(host)"
        if isOn { try Disk.replace(path, with: "") } else { unlink(path) }
    }
}
