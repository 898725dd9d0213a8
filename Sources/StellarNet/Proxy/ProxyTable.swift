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
    /// A replica that has left stays in its line with the prefix `-`, because the proxy caches its list of replicas.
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
        let before = self.versions(of: host)
        let lines = versions.map { replicas in
            let known = before.filter { $0.listed.contains(where: replicas.contains) }.flatMap { $0.listed + $0.left }
            let left = known.filter { !versions.joined().contains($0) }
            return (replicas.map(\.description) + left.map { "-\($0)" }).joined(separator: " ") + "\n"
        }
        try FileReplacement.replace(path, with: Array(lines.joined().utf8), mode: 0o644, isDurable: false)
    }

    private func versions(of host: String) -> [(listed: [ProxyTarget], left: [ProxyTarget])] {
        guard Self.isFileName(host), let text = ProcFile.read("\(versionsDirectory)/\(host)") else { return [] }
        return text.split(separator: "\n").map { $0.split(separator: " ") }.map { words in
            let left = words.filter { $0.hasPrefix("-") }.compactMap { ProxyTarget(String($0.dropFirst())) }
            return (words.filter { !$0.hasPrefix("-") }.compactMap { ProxyTarget(String($0)) }, left)
        }
    }

    /// The replicas of a host name that run another version than the one at `address`.
    func otherVersions(of host: String, than address: IPv4Address) -> [ProxyTarget] {
        let others = versions(of: host).filter { !($0.listed + $0.left).contains { $0.address == address } }.flatMap(
            \.listed
        )
        // A replica is listed here just before it joins the route, and until just after it has left.
        let isRecent =
            hasJustChanged(host) || Self.age(ofFile: "\(versionsDirectory)/\(host)") ?? .zero < Self.assetGrace
        return isRecent ? others : others.filter((backends(host) ?? []).contains)
    }

    /// Whether the replicas of a host name have changed within ``assetGrace``.
    package func hasJustChanged(_ host: String) -> Bool { age(of: host).map { $0 < Self.assetGrace } ?? false }

    /// Whether a host has HTTPS.
    func isSecure(_ host: String) -> Bool { Self.isFileName(host) && access("\(secureDirectory)/\(host)", F_OK) == 0 }

    /// Returns the time since a host name's replicas last changed, or nil if it is unknown.
    func age(of host: String) -> Duration? { Self.isFileName(host) ? Self.age(ofFile: "\(directory)/\(host)") : nil }

    private static func age(ofFile path: String) -> Duration? {
        var (status, now) = (stat(), timespec())
        guard stat(path, &status) == 0 else { return nil }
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
