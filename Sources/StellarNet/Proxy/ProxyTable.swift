import Glibc
import StellarCore
import StellarSystem

/// A directory that lists the replicas of each host name: one file per host name, with one `address:port` per line.
///
/// A sibling directory has an empty file for each host name that uses HTTPS. The daemon writes both, and the proxy's
/// nameserver reads them for every query. The nameserver is therefore stateless, and the proxy keeps using the last
/// known replicas while the daemon is down.
package struct ProxyTable: Sendable {
    package var directory: String

    /// The prefix of route files. No host name can start with it.
    static let routePrefix = "="

    /// Returns the file name for a route in the proxy's configuration.
    package static func file(ofRoute key: String) -> String { routePrefix + key }

    package init(directory: String) {
        self.directory = directory
    }

    /// - Parameter backends: The replicas, or nil to remove the host name.
    /// - Throws: `FileReplacement.Failure`.
    package func set(_ host: String, _ backends: [ProxyTarget]?) throws {
        guard Self.isFileName(host) else { return }
        guard let backends else {
            unlink("\(directory)/\(host)")
            return
        }
        let lines = backends.map { "\($0)\n" }.joined()
        try FileReplacement.replace("\(directory)/\(host)", with: Array(lines.utf8), mode: 0o644, isDurable: false)
    }

    /// Returns the replicas of a host name, or nil if it is unknown.
    package func backends(_ host: String) -> [ProxyTarget]? {
        guard Self.isFileName(host) else { return nil }
        return ProcFile.read("\(directory)/\(host)")?.split(separator: "\n").compactMap { ProxyTarget(String($0)) }
    }

    /// The directory with one file for each host name that uses HTTPS.
    package var secureDirectory: String {
        directory.lastIndex(of: "/").map { "\(directory[..<$0])/tls" } ?? "tls"
    }

    /// The directory with a file for each host name or route that two versions serve. It has a line of replicas for each version.
    package var versionsDirectory: String {
        directory.lastIndex(of: "/").map { "\(directory[..<$0])/versions" } ?? "versions"
    }

    /// How long a replica that has left a route still gets requests for the assets of its pages.
    package static let assetGrace = Duration.seconds(1)

    /// - Parameter versions: The replicas of each version, or nil to remove the file.
    /// - Throws: `FileReplacement.Failure`.
    package func setVersions(_ versions: [[ProxyTarget]]?, of host: String) throws {
        guard Self.isFileName(host) else { return }
        let path = "\(versionsDirectory)/\(host)"
        guard let versions else {
            unlink(path)
            return
        }
        let lines = versions.map { $0.map(\.description).joined(separator: " ") + "\n" }.joined()
        try FileReplacement.replace(path, with: Array(lines.utf8), mode: 0o644, isDurable: false)
    }

    /// The replicas of a host name that run another version than the one at `address`.
    func otherVersions(of host: String, than address: IPv4Address) -> [ProxyTarget] {
        guard Self.isFileName(host), let text = ProcFile.read("\(versionsDirectory)/\(host)") else { return [] }
        let versions = text.split(separator: "\n").map {
            $0.split(separator: " ").compactMap { ProxyTarget(String($0)) }
        }
        let others = versions.filter { !$0.contains { $0.address == address } }.flatMap(\.self)
        return hasJustChanged(host) ? others : others.filter((backends(host) ?? []).contains)
    }

    /// Whether the replicas of a host name have changed within ``assetGrace``.
    package func hasJustChanged(_ host: String) -> Bool { age(of: host).map { $0 < Self.assetGrace } ?? false }

    /// Whether a host has HTTPS.
    func isSecure(_ host: String) -> Bool { Self.isFileName(host) && access("\(secureDirectory)/\(host)", F_OK) == 0 }

    /// Returns the time since a host name's replicas last changed, or nil if it is unknown.
    func age(of host: String) -> Duration? {
        var (status, now) = (stat(), timespec())
        guard Self.isFileName(host), stat("\(directory)/\(host)", &status) == 0 else { return nil }
        clock_gettime(CLOCK_REALTIME, &now)
        return .seconds(now.tv_sec - status.st_mtim.tv_sec) + .nanoseconds(now.tv_nsec - status.st_mtim.tv_nsec)
    }

    /// Whether `host` is safe to use as a file name. Host names come from untrusted clients.
    static func isFileName(_ host: String) -> Bool {
        !host.isEmpty && host.utf8.count <= 253 && !host.hasPrefix(".")
            && (host.hasPrefix(routePrefix) ? host.dropFirst() : host[...]).utf8.allSatisfy { byte in
                (0x61...0x7a).contains(byte) || (0x30...0x39).contains(byte) || "-._*".utf8.contains(byte)
            }
    }
}
