import StellarCore
import StellarNet
import StellarRuntime
import StellarState

extension ProxyRoutes {
    /// Takes the new replicas of some services, at no cost for the others.
    ///
    /// - Parameter replicas: returns those of the given services.
    /// - Returns: the replicas of their routes, under each name that these can have in ``files``.
    mutating func update(
        _ services: Set<String>,
        replicas: ([String]) -> [String: [Replica]]
    ) -> [String: [ProxyTarget]] {
        var files: [String: [ProxyTarget]] = [:]
        for place in updateBackends(of: services, replicas: replicas) {
            files[ProxyTable.file(ofRoute: place.key)] = routes[place]?.backends
            if place.path.isEmpty, routes[place]?.options.restrictsAccess == false {
                files[place.host] = routes[place]?.backends
            }
        }
        return files
    }

    /// The replicas by the name of their file: for hosts that need no configuration, and for each route of the configuration.
    ///
    /// A host with a password or with directives has no file of the first kind, so that nobody gets past them.
    var files: [String: [ProxyTarget]] {
        var files: [String: [ProxyTarget]] = [:]
        for (place, route) in routes where place.path.isEmpty && !route.options.restrictsAccess {
            files[place.host] = route.backends
        }
        for (place, _) in listed { files[ProxyTable.file(ofRoute: place.key)] = routes[place]?.backends }
        return files
    }
}

extension ProxyRoutes.Place {
    /// The route's id in the proxy's configuration. It is a cryptographic hash, because an app that could make its id
    /// collide with another app's would receive that app's requests.
    var key: String { String("\(ContentDigest.sha256(Array(description.utf8)))".suffix(32)) }
}
