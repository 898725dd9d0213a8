extension App {
    /// A warning for each protection that a rollback or restore from `current` to this app takes away.
    package func protectionsLost(since current: App) -> [String] {
        let routes: Set<String> = Set(services.flatMap { routeProtectionsLost(by: $0, since: current) })
        let ports: [String] = newBypasses(since: current).map { service, bypass in
            "port \(bypass.number) of \(service) bypasses the \(bypass.protection) of \(bypass.url)"
        }
        return (routes.sorted() + ports).map { "in the earlier version of \(name), \($0)" }
    }

    private func routeProtectionsLost(by service: Service, since current: App) -> [String] {
        let all: [Endpoint] = current.services.flatMap(\.endpoints)
        let own: [Endpoint] = (current.service(named: service.name)?.endpoints ?? []).filter { $0.place != nil }
        let left: [Endpoint] = own.filter { old in !service.endpoints.contains { $0.place == old.place } }
        return service.endpoints.compactMap { endpoint -> String? in
            guard let place = endpoint.place else { return nil }
            if let old = all.receiving(place) { return endpoint.protectionLost(since: old, at: place) }
            // A new address stands in for those that the service leaves. If it leaves none, it counts only if all are protected.
            let losses: [String] = (left.isEmpty ? own : left).compactMap { old in
                endpoint.protectionLost(since: old, at: place) ?? endpoint.privacyLost(since: old, by: service)
            }
            return left.isEmpty && losses.count < own.count ? nil : losses.first
        }
    }
}

extension Endpoint {
    /// Says that this endpoint lacks the password, login or `allow` list of `old`; nil if it does not.
    fileprivate func protectionLost(since old: Endpoint, at place: ProxyPlace) -> String? {
        guard let protection = old.http?.protection, !protects(like: old) else { return nil }
        let effect: String = http?.protection == nil ? "has no" : "admits other visitors than today's"
        return "\(place.host)\(place.path) \(effect) \(protection)"
    }

    /// Says that this endpoint is public, while `old` has a private host name; nil otherwise.
    fileprivate func privacyLost(since old: Endpoint, by service: Service) -> String? {
        guard let host, let oldHost = old.host, Self.mayBePrivate(oldHost), !Self.mayBePrivate(host) else { return nil }
        return "\(service.name) has the public host name \(host), while today's \(oldHost) is private"
    }
}
