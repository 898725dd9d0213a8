package import StellarCore

extension App {
    /// Whether the app keeps out a visitor whom `old` lets in: with a new or changed password, login gate, `allow` list or directive,
    /// or with a private host name in place of a public one.
    package func restrictsAccess(beyond old: App) -> Bool {
        let before: [Endpoint] = old.services.flatMap(\.endpoints)
        let places: Set<ProxyRoutes.Place> = Set(services.flatMap(\.endpoints).compactMap(\.place))
        return services.contains { service in
            // A node that misses the change keeps serving the service at the places that it has left.
            let left: [Endpoint] = (old.service(named: service.name)?.endpoints ?? []).filter { endpoint in
                endpoint.place.map { !places.contains($0) } ?? false
            }
            return service.endpoints.contains { endpoint in
                guard let place = endpoint.place else { return false }
                if Endpoint.mayBePrivate(place.host), left.contains(where: { !Endpoint.mayBePrivate($0.host ?? "") }) {
                    return true
                }
                guard endpoint.http?.restrictsAccess == true else { return false }
                return ((before.receiving(place).map { [$0] } ?? []) + left).contains { !$0.protects(like: endpoint) }
            }
        }
    }

    /// A warning for each protection that a rollback or restore from `current` to this app takes away.
    package func protectionsLost(since current: App) -> [String] {
        let before: [Endpoint] = current.services.flatMap(\.endpoints)
        let routes: [String] = services.flatMap(\.endpoints).compactMap { endpoint in
            guard let place = endpoint.place, let old = before.receiving(place), let protection = old.http?.protection,
                !endpoint.protects(like: old)
            else { return nil }
            let effect: String = endpoint.http?.protection == nil ? "has no" : "admits other visitors than today's"
            return "in the earlier version of \(name), \(place.host)\(place.path) \(effect) \(protection)"
        }
        let ports: [String] = newBypasses(since: current).map { service, bypass in
            "in the earlier version of \(name), port \(bypass.number) of \(service) bypasses the \(bypass.protection) of \(bypass.url)"
        }
        return Set(routes).sorted() + ports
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
