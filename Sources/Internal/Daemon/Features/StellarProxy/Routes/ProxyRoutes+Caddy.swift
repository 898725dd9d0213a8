package import StellarCore

// What the routes need in Caddy's configuration, as opposed to the files that change without a reload.
extension ProxyRoutes {
    /// The routes that need their own entry in Caddy's configuration, in matching order. These are all routes of a host that
    /// has custom settings, or that a wildcard host with custom settings would otherwise match.
    package var listed: [(place: ProxyPlace, options: Endpoint.HTTP)] {
        let custom = Set(routes.filter { $0.value.options.needsRoute || $0.value.isDashboard }.keys.map(\.host))
        return routes.filter { place, _ in
            custom.contains(place.host) || custom.contains(ProxyPlace.wildcard(above: place.host))
        }.sorted { $0.key < $1.key }.map { ($0.key, $0.value.options) }
    }

    /// Whether this routing table and `other` need the same Caddy configuration, so that switching between them needs no
    /// reload.
    package func hasSameSettings(as other: ProxyRoutes) -> Bool {
        certificates == other.certificates && publicExceptions == other.publicExceptions
            && listed.elementsEqual(other.listed) { $0 == $1 }
    }

    /// The certificate source of each host that does not use a public CA.
    package var certificates: [String: Endpoint.HTTP.Certificate] {
        var certificates: [String: Endpoint.HTTP.Certificate] = [:]
        for (place, route) in routes.sorted(by: { $0.key < $1.key })
        where route.options.tls && route.options.certificate != .automatic {
            certificates[place.host] = route.options.certificate
        }
        return certificates
    }

    /// The hosts that need a public CA, although the wildcard above them does not use one.
    package var publicExceptions: Set<String> {
        let certificates = certificates
        return publicHosts.filter { certificates[ProxyPlace.wildcard(above: $0)] != nil }
    }

    /// The hosts that are served by HTTPS.
    package var secure: Set<String> { Set(routes.filter { $0.value.options.tls }.keys.map(\.host)) }

    /// The hosts that need a certificate from a public CA. Wildcards are excluded, because their names are unknown
    /// until a client connects.
    package var publicHosts: Set<String> {
        secure.subtracting(certificates.keys).filter { !$0.hasPrefix("*.") && !PrivateDomain.contains($0) }
    }
}

extension Endpoint.HTTP {
    /// Whether the endpoint needs its own route in Caddy's configuration. TLS settings alone do not.
    fileprivate var needsRoute: Bool {
        var other = self
        (other.tls, other.certificate) = (false, .automatic)
        return other != Endpoint.HTTP()
    }

    /// The request body limit in bytes, parsed from ``limits`` (such as `10MB`).
    var maximumBodyBytes: UInt64? { limits.isEmpty ? nil : try? HumanSize.parse(limits) }
}
