/// A Caddy release, and the features that differ between the releases that Stellar supports.
package struct CaddyVersion: Sendable, Hashable, Comparable, CustomStringConvertible {
    var major: Int
    var minor: Int
    var patch = 0

    package init(major: Int, minor: Int, patch: Int = 0) {
        self.major = major
        self.minor = minor
        self.patch = patch
    }

    /// The first release that can look up upstreams in DNS with its own resolver.
    static let oldestSupported = CaddyVersion(major: 2, minor: 6)
    /// Assumed for custom builds, which do not print a version number.
    static let newestKnown = CaddyVersion(major: 2, minor: 11, patch: 4)

    /// Whether visitors can exploit known denial-of-service flaws, several of them in HTTP/3 (such as CVE-2025-64702).
    var isOutdated: Bool { self < CaddyVersion(major: 2, minor: 11) }
    /// Whether websockets can stay open when the configuration is reloaded (`stream_close_delay`).
    package var keepsWebsocketsOnReload: Bool { self >= CaddyVersion(major: 2, minor: 7) }
    /// Whether the cache of certificates outlives a reload.
    var keepsCertificatesOnReload: Bool { self >= CaddyVersion(major: 2, minor: 7) }
    /// Whether Caddy can take a client's address from a trusted proxy's `X-Forwarded-For` for logs and load balancing.
    var resolvesClientAddress: Bool { self >= CaddyVersion(major: 2, minor: 8) }
    /// Whether Caddy can serve on sockets that it inherits (`fd/N`).
    var inheritsSockets: Bool { self >= CaddyVersion(major: 2, minor: 11) }
    /// Whether on-demand TLS is configured with `permission` instead of `ask`.
    var hasPermissionModule: Bool { self >= CaddyVersion(major: 2, minor: 8) }
    /// Whether a listener can accept connections both with and without a PROXY protocol header.
    var acceptsProxyProtocol: Bool { self >= CaddyVersion(major: 2, minor: 8) }
    /// Whether a request's body is still readable after a failed connection attempt.
    var retriesRequestBodies: Bool { self >= CaddyVersion(major: 2, minor: 11, patch: 2) }

    package var description: String { "\(major).\(minor).\(patch)" }

    package static func < (left: Self, right: Self) -> Bool {
        (left.major, left.minor, left.patch) < (right.major, right.minor, right.patch)
    }
}

extension CaddyVersion {
    /// Parses the output of `caddy version`, such as `v2.6.2 h1:…` or `2.6.2`.
    package init?(_ text: String) {
        let numbers = text.drop { $0 == "v" }.prefix { $0.isNumber || $0 == "." }.split(separator: ".")
            .compactMap { Int($0) }
        guard numbers.count >= 2 else { return nil }
        self.init(major: numbers[0], minor: numbers[1], patch: numbers.count > 2 ? numbers[2] : 0)
    }
}
