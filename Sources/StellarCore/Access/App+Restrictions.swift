extension App {
    /// Whether the app keeps out a visitor whom `old` lets in: with a new or changed password, login gate, `allow` list or directive,
    /// or with a private host name in place of a public one.
    package func restrictsAccess(beyond old: App) -> Bool {
        let before: [Endpoint] = old.services.flatMap(\.endpoints)
        let places: Set<ProxyPlace> = Set(services.flatMap(\.endpoints).compactMap(\.place))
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
}

extension Endpoint {
    /// Whether this endpoint admits nobody whom `other` refuses. Unlike in a rollout, an old password counts as a way in.
    func protects(like other: Endpoint) -> Bool {
        let wanted: HTTPAccess = other.access
        return access.isAtLeast(wanted)
            && (wanted.users.isEmpty || access.users.allSatisfy { wanted.users[$0.key] == $0.value })
    }
}

extension [Endpoint] {
    /// The endpoint that gets the requests for `place`, even through a shorter path or a wildcard.
    func receiving(_ place: ProxyPlace) -> Endpoint? {
        let path: String = place.path.lowercased() + "/"
        for host in [place.host, ProxyPlace.wildcard(above: place.host)] {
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
