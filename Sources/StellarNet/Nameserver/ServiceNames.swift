import StellarCore

/// A container that sends DNS queries.
package struct ZoneClient: Sendable, Hashable, Codable {
    var app: String
    var access: NetworkAccess

    package init(app: String, access: NetworkAccess) {
        self.app = app
        self.access = access
    }
}

/// Decides which services a container sees in DNS, and what their short names and aliases mean to it.
struct ServiceNames: Sendable {
    private struct Owner: Hashable {
        var app: String
        var service: String
        /// nil for the service's own name.
        var alias: NetworkTopology.Alias?
    }

    private var apps: [String: [String: NetworkTopology.Member]] = [:]
    /// The services that have each name or alias.
    private var owners: [DNSName: Set<Owner>] = [:]
    /// The services by `APP-SERVICE`, which is how Docker Compose's container names begin.
    private var containerPrefixes: [String: Set<Owner>] = [:]

    /// Replaces the services of an app.
    mutating func set(_ services: [String: NetworkTopology.Member], of app: String) {
        for (name, owner) in names(in: app) {
            owners[name]?.remove(owner)
            if owners[name]?.isEmpty == true { owners[name] = nil }
        }
        for service in apps[app, default: [:]].keys {
            let prefix = "\(app)-\(service)"
            containerPrefixes[prefix]?.remove(Owner(app: app, service: service))
            if containerPrefixes[prefix]?.isEmpty == true { containerPrefixes[prefix] = nil }
        }
        for service in services.keys {
            containerPrefixes["\(app)-\(service)", default: []].insert(Owner(app: app, service: service))
        }
        apps[app] = services.isEmpty ? nil : services
        for (name, owner) in names(in: app) { owners[name, default: []].insert(owner) }
    }

    private func names(in app: String) -> [(DNSName, Owner)] {
        let all = apps[app, default: [:]].flatMap { service, member in
            [Owner(app: app, service: service)] + member.aliases.map { Owner(app: app, service: service, alias: $0) }
        }
        return all.compactMap { owner in DNSName(owner.alias?.name ?? owner.service).map { ($0, owner) } }
    }

    /// A client that is on all networks of an app.
    func client(in app: String) -> ZoneClient {
        let all = apps[app, default: [:]].values.map(\.access)
        let access = NetworkAccess(networks: Set(all.flatMap(\.networks)), isOnHost: all.contains(where: \.isOnHost))
        return ZoneClient(app: app, access: access)
    }

    /// Whether a client can reach a service. The containers of a deleted app still see each other until they stop.
    func isVisible(_ service: String, in app: String, to client: ZoneClient) -> Bool {
        apps[app]?[service].map { client.access.canReach($0.access) } ?? (client.access.isOnHost || app == client.app)
    }

    /// Whether `name` contains `app.service` of a service that the client can reach.
    func isVisible(_ name: DNSName, to client: ZoneClient) -> Bool {
        let labels = name.labels.dropLast().map { String(decoding: $0, as: UTF8.self) }
        return client.access.isOnHost || zip(labels, labels.dropFirst()).contains { isVisible($1, in: $0, to: client) }
    }

    /// The full names of the services in the client's own app that have the alias `name`.
    func ownAliases(_ name: DNSName, for client: ZoneClient) -> [DNSName] {
        owners[name, default: []].compactMap { owner in
            guard owner.app == client.app, let alias = owner.alias, isVisible(owner.service, in: owner.app, to: client),
                client.access.isOnHost || alias.network.map(client.access.networks.contains) ?? true
            else { return nil }
            return DNSName(owner.service)?.ofService(in: owner.app)
        }
    }

    /// The full names that `name` stands for on the networks that the client shares with other apps.
    ///
    /// The cluster's default network has no short names, like Docker's default bridge, because its apps are unrelated.
    func sharedNames(_ name: DNSName, for client: ZoneClient) -> [DNSName] {
        let aliased = owners[name, default: []].filter { $0.alias != nil && isShared($0, with: client) }
        let named =
            name.shortServiceName.flatMap { owners[$0] }?.filter { $0.alias == nil && isShared($0, with: client) } ?? []
        return aliased.compactMap { DNSName($0.service)?.ofService(in: $0.app) }
            + named.compactMap { name.ofService(in: $0.app) }
    }

    private func isShared(_ owner: Owner, with client: ZoneClient) -> Bool {
        let networks = owner.alias?.network.map { [$0] } ?? apps[owner.app]?[owner.service]?.access.networks ?? []
        return networks.contains { $0 != ServiceNetwork.clusterDefault.name && client.access.networks.contains($0) }
    }

    /// The replicas that a container name such as `shop-web-1` stands for, each with its service's replica count.
    func containers(named name: DNSName, for client: ZoneClient) -> [(id: ContainerID, replicas: Int)] {
        guard name.parent == .root, let label = name.labels.first else { return [] }
        let words = String(decoding: label, as: UTF8.self).split { $0 == "-" || $0 == "_" }
        guard let number = words.last.flatMap({ Int($0) }), number > 0 else { return [] }
        let found = containerPrefixes[words.dropLast().joined(separator: "-"), default: []].filter {
            isShared($0, with: client)
        }
        let own = found.filter { $0.app == client.app }
        return (own.isEmpty ? found : own).compactMap { owner in
            guard let replicas = apps[owner.app]?[owner.service]?.replicas, number <= replicas else { return nil }
            return (ContainerID(app: owner.app, service: owner.service, replica: number - 1), replicas)
        }
    }

    /// Whether `name` is the first label of the client's default host name, `APP.SERVICE.N`, and not a name of a service
    /// in its app.
    func isShortHostname(_ name: DNSName, of client: ZoneClient) -> Bool {
        name == DNSName(client.app) && !owners[name, default: []].contains { $0.app == client.app }
    }
}

/// Lookups on behalf of a container. A nil client is the host, which sees everything.
extension Zone {
    func entries(_ name: DNSName, for client: ZoneClient?) -> [Entry]? {
        guard let client else { return entries(name) }
        return entries(name)?.filter { entry in
            switch entry.source {
            case .name: true
            case .replica(let id, _): names.isVisible(id.service, in: id.app, to: client)
            case .service(let name): DNSName(name).map { names.isVisible($0, to: client) } ?? false
            }
        }.nonEmpty
    }

    func exists(_ name: DNSName, for client: ZoneClient?) -> Bool {
        exists(name) && (name == Self.domain || client.map { names.isVisible(name, to: $0) } ?? true)
    }

    /// The full names that a short name stands for. As in Docker, the name of a network may follow it.
    func services(named name: DNSName, for client: ZoneClient) -> [DNSName] {
        let found = services(withShortName: name, for: client)
        guard found.isEmpty else { return found }
        return client.access.networks.flatMap { network -> [DNSName] in
            guard network != ServiceNetwork.clusterDefault.name, let suffix = DNSName(network)?.lowercased,
                name != suffix, name.isWithin(suffix)
            else { return [] }
            let short = DNSName(wire: Array(name.wire.dropLast(suffix.wire.count)) + [0])
            var member = client
            member.access.networks = [network]
            return names.ownAliases(short, for: member).nonEmpty ?? services(withShortName: short, for: member)
        }
    }

    /// A service of the client's own app hides those of other apps.
    private func services(withShortName name: DNSName, for client: ZoneClient) -> [DNSName] {
        if let own = name.ofService(in: client.app), exists(own, for: client) { return [own] }
        return names.sharedNames(name, for: client).filter { exists($0) }.nonEmpty
            ?? names.containers(named: name, for: client).compactMap { fullName(of: $0.id, replicas: $0.replicas) }
    }

    /// The name of a replica, or of the replica with a higher number that has taken its place in a rolling update.
    private func fullName(of id: ContainerID, replicas: Int) -> DNSName? {
        guard replicas > 1 else { return DNSName(id.serviceDNSName) }
        if let name = DNSName(id.dnsName), exists(name) { return name }
        var present: Set<Int> = []
        for entry in DNSName("tasks.\(id.serviceDNSName)").flatMap({ entries($0) }) ?? [] {
            if case .replica(let other, _) = entry.source { present.insert(other.replica) }
        }
        let earlierGaps = id.replica - present.count { $0 < id.replica }
        let number = present.filter { $0 >= replicas }.sorted().dropFirst(max(earlierGaps, 0)).first ?? id.replica
        return DNSName(ContainerID(app: id.app, service: id.service, replica: number).dnsName)
    }
}
