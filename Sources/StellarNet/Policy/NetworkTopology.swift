package import StellarCore

/// The networks of a container or service.
package struct NetworkAccess: Sendable, Hashable, Codable {
    /// The access of the node itself, and of containers on the host network.
    package static let host = NetworkAccess(isOnHost: true)

    /// The cluster-wide names of its networks.
    package var networks: Set<String> = []
    /// Whether all of its networks are internal.
    package var isInternal = false
    package var isOnHost = false

    /// Whether it may open connections to `other`, apart from those through the proxy and published ports.
    package func canReach(_ other: NetworkAccess) -> Bool {
        isOnHost || other.isOnHost && !isInternal || !networks.isDisjoint(with: other.networks)
    }
}

/// The networks and DNS aliases of every service. The firewall, the nameserver and `sctl why` all follow it.
package struct NetworkTopology: Sendable {
    package struct Member: Sendable, Hashable, Codable {
        package var access = NetworkAccess()
        var aliases: Set<Alias> = []
        /// The configured number of replicas.
        var replicas = 0
    }

    struct Alias: Sendable, Hashable, Codable {
        /// The name in lower case.
        var name: String
        /// The network on which the name is valid; nil for all of the service's networks.
        var network: String?
    }

    /// The services by app and name, except those without any network.
    package private(set) var apps: [String: [String: Member]] = [:]
    package private(set) var internalNetworks: Set<String> = []

    /// - Parameter revisions: For each app, the specs that have replicas, newest first. During a rollout, a service is on the
    ///   networks of all of them, so that old and new replicas can work together.
    package init(revisions: [[App]]) {
        var owners: [String: String] = [:]
        for app in revisions.joined() {
            for network in app.services.flatMap(\.networks) where !network.isExternal {
                owners[network.clusterName(in: app.name)] = app.name
            }
        }
        for specs in revisions {
            var isInternal: [String: Bool] = [:]
            for app in specs.reversed() {
                let declared = app.services.flatMap(\.joinedNetworks).map {
                    ($0.clusterName(in: app.name), $0.isInternal)
                }
                isInternal.merge(Dictionary(declared) { $0 || $1 }) { _, newer in newer }
                add(app)
            }
            // Joining the network of another app does not change it.
            let declared = isInternal.filter(\.value).keys
            internalNetworks.formUnion(declared.filter { owners[$0] == nil || owners[$0] == specs.first?.name })
        }
        apps = apps.mapValues { services in
            services.mapValues {
                $0.access.isOnHost
                    ? $0 : Member(access: access(to: $0.access.networks), aliases: $0.aliases, replicas: $0.replicas)
            }
        }
    }

    /// Adds a revision. Its names replace those of earlier revisions.
    private mutating func add(_ app: App) {
        var members = apps[app.name] ?? [:]
        let names = app.services.flatMap { [$0.name] + $0.aliases + $0.networks.flatMap(\.aliases) }
        let taken = Set(names.map { $0.lowercased() })
        for (name, member) in members { members[name]?.aliases = member.aliases.filter { !taken.contains($0.name) } }
        for service in app.services where service.network {
            var member = members[service.name] ?? Member()
            member.replicas = service.replicas
            member.access.isOnHost = service.networkMode == .host
            member.aliases.formUnion(service.aliases.map { Alias(name: $0.lowercased()) })
            for network in service.joinedNetworks {
                let name = network.clusterName(in: app.name)
                member.access.networks.insert(name)
                member.aliases.formUnion(network.aliases.map { Alias(name: $0.lowercased(), network: name) })
            }
            members[service.name] = member
        }
        apps[app.name] = members
    }

    /// The access of a container on these networks.
    package func access(to networks: Set<String>) -> NetworkAccess {
        NetworkAccess(networks: networks, isInternal: networks.isSubset(of: internalNetworks))
    }

    /// The sorted names, as `app.service`, of the other services that can connect to a service.
    package func clients(of service: String, in app: String) -> [String] {
        guard let target = apps[app]?[service]?.access else { return [] }
        let all = apps.flatMap { app, services in
            services.filter { $0.value.access.canReach(target) }.keys.map { "\(app).\($0)" }
        }
        return all.filter { $0 != "\(app).\(service)" }.sorted()
    }
}
