package import StellarCore

extension App {
    /// Whether the app keeps out a visitor whom `old` lets in: with a new or changed password, login gate, `allow` list or directive.
    package func restrictsAccess(beyond old: App) -> Bool {
        let before: [Endpoint] = old.services.flatMap(\.endpoints)
        let places: Set<ProxyRoutes.Place> = Set(services.flatMap(\.endpoints).compactMap(\.place))
        return services.contains { service in
            // A node that misses the change keeps serving the service at the places that it has left.
            let left: [Endpoint] = (old.service(named: service.name)?.endpoints ?? []).filter { endpoint in
                endpoint.place.map { !places.contains($0) } ?? false
            }
            return service.endpoints.contains { endpoint in
                guard endpoint.http?.restrictsAccess == true, let place = endpoint.place else { return false }
                return ((before.receiving(place).map { [$0] } ?? []) + left).contains { !$0.protects(like: endpoint) }
            }
        }
    }
}

extension Endpoint {
    /// Whether this endpoint admits nobody whom `other` refuses. Unlike in a rollout, an old password counts as a way in.
    fileprivate func protects(like other: Endpoint) -> Bool {
        let wanted: HTTPAccess = other.access
        return access.isAtLeast(wanted)
            && (wanted.users.isEmpty || access.users.allSatisfy { wanted.users[$0.key] == $0.value })
    }
}

extension [Endpoint] {
    /// The endpoint that gets the requests for `place`, even through a shorter path or a wildcard.
    fileprivate func receiving(_ place: ProxyRoutes.Place) -> Endpoint? {
        let path: String = place.path.lowercased() + "/"
        for host in [place.host, ProxyRoutes.wildcard(above: place.host)] {
            let matches: [Endpoint] = filter { endpoint in
                endpoint.place.map { $0.host == host && path.hasPrefix($0.path.lowercased() + "/") } ?? false
            }
            if let longest = matches.max(by: { ($0.http?.path.count ?? 0) < ($1.http?.path.count ?? 0) }) {
                return longest
            }
        }
        return nil
    }
}
