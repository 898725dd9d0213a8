package import StellarCore
package import StellarNet
import StellarPlatform
package import StellarState

extension ProxyRoutes {
    /// Updates the replicas of the given services, without recomputing other routes.
    ///
    /// - Parameter replicas: Returns the replicas of the given services.
    /// - Returns: The replicas of the affected routes, under every name that those routes can have in ``files``.
    package mutating func update(
        _ services: Set<String>,
        replicas: ([String]) -> [String: [Replica]]
    ) -> [String: [ProxyTarget]] {
        var files: [String: [ProxyTarget]] = [:]
        for place in updateBackends(of: services, replicas: replicas) {
            addFiles(of: place, to: &files)
            if place.path.isEmpty, routes[place]?.options.restrictsAccess == false {
                files[place.host] = routes[place]?.targets
            }
        }
        return files
    }

    /// The replica lists, keyed by file name. There is one for each host name without custom settings, and one for each
    /// configured route and login gate.
    ///
    /// A host name with a password or directives has no file of the first kind, so that requests cannot bypass those
    /// settings.
    package var files: [String: [ProxyTarget]] {
        var files: [String: [ProxyTarget]] = [:]
        for (place, route) in routes where place.path.isEmpty && !route.options.restrictsAccess {
            files[place.host] = route.targets
        }
        for (place, _) in listed { addFiles(of: place, to: &files) }
        return files
    }

    /// The ``Route/versions`` of the routes that have several, under the same names as in ``files``.
    package var versionFiles: [String: [[ProxyTarget]]] {
        var files: [String: [[ProxyTarget]]] = [:]
        for (place, route) in routes where !route.versions.isEmpty {
            files[ProxyTable.file(ofRoute: place.key)] = route.versions
            if place.path.isEmpty, !route.options.restrictsAccess { files[place.host] = route.versions }
        }
        return files
    }

    private func addFiles(of place: ProxyPlace, to files: inout [String: [ProxyTarget]]) {
        guard let route = routes[place] else { return }
        files[ProxyTable.file(ofRoute: place.key)] = route.targets
        guard let gate = route.options.forwardAuth else { return }
        files[ProxyTable.file(ofRoute: place.key(of: gate))] = route.gateBackends
    }
}

extension ProxyPlace {
    /// The route's id in the proxy's configuration. It is a cryptographic hash, because an app that could make its id
    /// collide with another app's would receive that app's requests.
    package var key: String { Self.key(hashing: description) }

    /// The id of the route's login gate. It changes with the service, so that a configuration that is still loaded never
    /// requests the previous gate's path from the new service, which might answer 200.
    func key(of gate: Endpoint.HTTP.ForwardAuth) -> String { Self.key(hashing: "\(self) \(gate.service):\(gate.port)") }

    private static func key(hashing text: String) -> String {
        Digest.sha256(Array(text.utf8)).suffix(16).hexadecimal
    }
}
