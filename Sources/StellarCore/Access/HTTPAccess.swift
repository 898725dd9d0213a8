/// The settings of an HTTP endpoint that can deny a request. An empty one restricts nothing.
package struct HTTPAccess: Sendable, Hashable {
    /// The clients of a private host name without `allow`: RFC 1918, RFC 6598 (which Tailscale uses), RFC 4193, loopback and
    /// link-local addresses.
    package static let privateNetworks = [
        "10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "127.0.0.0/8", "fc00::/7", "::1/128",
        "fe80::/10",
    ]

    var users: [String: String]
    var networks: [String]
    var gate: Endpoint.HTTP.ForwardAuth?
    /// Custom Caddy directives count, because they may add authentication.
    var directives: [String]

    /// The restrictions that the settings state.
    init(_ options: Endpoint.HTTP) {
        users = options.users
        networks = options.allowedNetworks
        gate = options.forwardAuth
        directives = options.directives
    }

    /// The restrictions that apply at a host name. A private name has an `allow` list by default.
    package init(_ options: Endpoint.HTTP, host: String) {
        self.init(options)
        if networks.isEmpty, PrivateDomain.contains(host) { networks = Self.privateNetworks }
    }

    var isEmpty: Bool { users.isEmpty && networks.isEmpty && gate == nil && directives.isEmpty }

    /// Names the first restriction that is known to keep visitors out. Published ports are mainly IPv4, so a list with all
    /// of it keeps nobody out.
    var protection: String? {
        if !users.isEmpty { return "password" }
        if gate != nil { return "login" }
        return networks.isEmpty || networks.contains("0.0.0.0/0") ? nil : "allow list"
    }

    /// Whether this admits nobody whom `other` denies. A user with a new password is still the same user.
    package func isAtLeast(_ other: HTTPAccess) -> Bool {
        let hasUsers = other.users.isEmpty || !users.isEmpty && users.keys.allSatisfy { other.users[$0] != nil }
        let hasNetworks = other.networks.isEmpty || !networks.isEmpty && networks.allSatisfy(other.allows)
        return hasUsers && hasNetworks && (other.gate == nil || gate == other.gate)
            && (other.directives.isEmpty || directives == other.directives)
    }

    /// Adds the restrictions of `other`.
    ///
    /// - Parameter prevails: Whether `other` replaces a setting that it cannot be combined with: another login gate, other
    ///   directives, or a list that has no user or network in common.
    mutating func add(_ other: HTTPAccess, prevails: Bool) {
        let commonUsers = users.filter { other.users[$0.key] != nil }
        if !commonUsers.isEmpty {
            users = commonUsers
        } else if users.isEmpty || prevails && !other.users.isEmpty {
            users = other.users
        }
        let kept = networks.filter(other.allows)
        let commonNetworks = kept + other.networks.filter { allows($0) && !kept.contains($0) }
        if !commonNetworks.isEmpty {
            networks = commonNetworks
        } else if networks.isEmpty || prevails && !other.networks.isEmpty {
            networks = other.networks
        }
        if gate == nil || prevails && other.gate != nil { gate = other.gate }
        if directives.isEmpty || prevails && !other.directives.isEmpty { directives = other.directives }
    }

    /// Whether one of ``networks`` contains `network`. An IPv6 range is found only in itself and in `::/0`.
    private func allows(_ network: String) -> Bool {
        func subnet(_ text: String) -> IPv4Subnet? { IPv4Subnet(text) ?? IPv4Subnet("\(text)/32") }
        return networks.contains(network)
            || networks.contains { own in
                guard let outer = subnet(own), let inner = subnet(network) else {
                    return own == network || own == "::/0" && network.contains(":")
                }
                return outer.overlaps(inner) && outer.prefixLength <= inner.prefixLength
            }
    }
}

extension Endpoint.HTTP {
    /// Whether the settings can deny a request.
    package var restrictsAccess: Bool { !HTTPAccess(self).isEmpty }

    /// See ``HTTPAccess/protection``.
    package var protection: String? { HTTPAccess(self).protection }

    /// Adds restrictions to the settings of an endpoint at `host`. See ``HTTPAccess/add(_:prevails:)``.
    package mutating func restrict(to other: HTTPAccess, host: String, prevails: Bool) {
        let before: HTTPAccess = HTTPAccess(self, host: host)
        var access: HTTPAccess = before
        access.add(other, prevails: prevails)
        users = access.users
        forwardAuth = access.gate
        directives = access.directives
        if access.networks != before.networks { allowedNetworks = access.networks }
    }
}

extension Endpoint {
    package var access: HTTPAccess { HTTPAccess(http ?? .init(), host: host ?? "") }

    /// Whether the proxy may refuse a visitor of a host name without an `allow` list.
    package static func mayBePrivate(_ host: String) -> Bool {
        PrivateDomain.contains(host) || IPv4Address(host) != nil
    }
}

extension [Endpoint] {
    /// The endpoint that would get the requests for `place`, and pass them on with the same path.
    package func serving(_ place: ProxyPlace, stripsPath: Bool) -> Endpoint? {
        let candidates = filter { $0.place?.host == place.host && $0.http?.stripsPath ?? false == stripsPath }
        if let same = candidates.first(where: { $0.place == place }) { return same }
        guard !stripsPath else { return nil }
        // The proxy ignores the case of a path.
        let path = place.path.lowercased() + "/"
        return candidates.filter { path.hasPrefix(($0.http?.path ?? "").lowercased() + "/") }
            .max { $0.http?.path.count ?? 0 < $1.http?.path.count ?? 0 }
    }

    /// The restrictions that a replica with these endpoints relies on at `place`. A new way to reach it needs all of them.
    package func restrictions(at place: ProxyPlace, stripsPath: Bool) -> [HTTPAccess] {
        serving(place, stripsPath: stripsPath).map { [$0.access] } ?? filter { $0.place != nil }.map(\.access)
    }

    /// Identifies who can reach a replica with these endpoints through the proxy; nil if none has a restriction.
    package var accessHash: String? {
        let served = filter { $0.place != nil }
        guard served.contains(where: { !$0.access.isEmpty }) else { return nil }
        let lines = served.map { endpoint in
            let access = endpoint.access
            let gate = access.gate.map { [$0.service, "\($0.port)", $0.path] + $0.copiedHeaders } ?? []
            let place = [endpoint.place?.description ?? "", "\(endpoint.http?.stripsPath ?? false)"]
            let parts: [[String]] = [place, access.users.keys.sorted(), access.networks, gate, access.directives]
            return parts.map { $0.joined(separator: "\t") }.joined(separator: "\n")
        }
        return fingerprint(of: lines.sorted().joined(separator: "\n"))
    }
}
