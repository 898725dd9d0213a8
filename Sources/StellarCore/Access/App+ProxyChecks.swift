// Proxy settings that a deploy refuses. They are not part of validation, because stored apps may have them.
extension App {
    /// A host and path for which two of the app's endpoints have different settings. The proxy can apply only one set of
    /// settings, and could thereby drop the other endpoint's password protection.
    package var placeWithTwoSettings: ProxyPlace? {
        var known: [ProxyPlace: Endpoint.HTTP] = [:]
        for endpoint in services.flatMap(\.endpoints) {
            guard let place = endpoint.place else { continue }
            let options: Endpoint.HTTP = endpoint.http ?? .init()
            if let other = known.updateValue(options, forKey: place), other != options { return place }
        }
        return nil
    }

    /// The name of a login gate's service that the app lacks, or that the proxy could never connect to.
    package var unusableGate: String? {
        services.flatMap(\.endpoints).compactMap { $0.http?.forwardAuth?.service }.first { name in
            guard let gate = service(named: name) else { return true }
            return gate.networkOwner != nil || gate.job != nil || gate.networkMode == .disabled
        }
    }
}
