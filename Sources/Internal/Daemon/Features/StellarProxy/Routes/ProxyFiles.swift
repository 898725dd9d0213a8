import Glibc
import StellarNet
import StellarSystem

/// Writes the files that the proxy reads. The nameserver gets a list of replicas for each host name and route, and
/// Caddy gets an empty marker file for each HTTPS host name.
struct ProxyFiles {
    let table: ProxyTable
    private let process: CaddyProcess
    private var backends: [String: [ProxyTarget]] = [:]
    /// The contents of the files of versions, and the replicas that their route had when it was first left with one version.
    private var versions: [String: (replicas: [[ProxyTarget]], remaining: [ProxyTarget]?)] = [:]
    private var secure: Set<String> = []
    /// False until the previous daemon's files have been read.
    private(set) var isCurrent = false

    init(process: CaddyProcess) {
        self.process = process
        table = process.table
    }

    /// Writes the files that have changed. After a failure, the next call writes the rest.
    ///
    /// - Parameters:
    ///   - new: The replicas, keyed by file name.
    ///   - keepsOthers: Whether to keep files that are not in `new`.
    mutating func write(_ new: [String: [ProxyTarget]], secure hosts: Set<String>, keepsOthers: Bool) throws {
        if backends.isEmpty, !new.isEmpty { try process.prepare() }
        if !isCurrent, access(table.directory, F_OK) == 0 {
            // Pick up the previous daemon's files for removed host names and for the routes of its configuration.
            for name in try Disk.names(in: table.directory) where new[name] == nil {
                backends[name] = table.backends(name) ?? []
            }
            for name in (try? Disk.names(in: table.versionsDirectory)) ?? [] { try table.setVersions(nil, of: name) }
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

    /// Updates the given files, skipping any that do not exist yet.
    mutating func replace(_ new: [String: [ProxyTarget]]) throws {
        for (name, targets) in new where backends[name] ?? targets != targets {
            try table.set(name, targets)
            backends[name] = targets
        }
    }

    /// Writes the files of the routes that several versions serve. Call it before their replicas are written, or a new
    /// version's first page could find no script.
    mutating func write(versions new: [String: [[ProxyTarget]]]) throws {
        for (name, replicas) in new where backends[name] != nil {
            if versions[name]?.replicas != replicas { try table.setVersions(replicas, of: name) }
            versions[name] = (replicas, nil)
        }
    }

    /// Removes the files of versions that are not in `new`. Call it after the replicas have been written.
    ///
    /// - Parameter keepsRecent: Whether a version that has just left a route keeps its file for `ProxyTable.assetGrace`.
    mutating func removeVersions(notIn new: [String: [[ProxyTarget]]], keepsRecent: Bool = true) throws {
        for (name, file) in versions where new[name] == nil {
            versions[name]?.remaining = backends[name]
            if keepsRecent, file.remaining ?? backends[name] == backends[name], table.hasJustChanged(name) { continue }
            try table.setVersions(nil, of: name)
            versions[name] = nil
        }
    }

    private func setTLS(_ host: String, _ isOn: Bool) throws {
        let path = "\(table.secureDirectory)/\(host)"
        if isOn { try Disk.replace(path, with: "") } else { unlink(path) }
    }
}
