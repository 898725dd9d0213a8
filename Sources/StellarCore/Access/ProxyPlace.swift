/// The host name and path prefix at which the proxy serves an endpoint.
package struct ProxyPlace: Sendable, Hashable, Comparable, CustomStringConvertible {
    /// The host name in lower case. A wildcard starts with `*.`.
    package var host: String
    /// A URL path prefix such as `/api`; empty matches all paths.
    package var path: String

    package init(host: String, path: String = "") {
        self.host = host
        self.path = path
    }

    package var isWildcard: Bool { host.hasPrefix("*.") }
    package var description: String { host + path }

    /// The proxy's matching order: exact hosts before wildcards, and long paths before short ones.
    package static func < (left: Self, right: Self) -> Bool {
        (left.isWildcard ? 1 : 0, left.host, -left.path.utf8.count, left.path)
            < (right.isWildcard ? 1 : 0, right.host, -right.path.utf8.count, right.path)
    }

    /// The wildcard that matches a host name: `*.example.com` for `shop.example.com`.
    package static func wildcard(above host: String) -> String { "*" + host.drop { $0 != "." } }
}

extension Endpoint {
    /// The host and path at which the proxy serves the endpoint; nil if it does not.
    package var place: ProxyPlace? {
        guard `protocol` == .http, let host else { return nil }
        return ProxyPlace(host: host.lowercased(), path: http?.path ?? "")
    }
}
