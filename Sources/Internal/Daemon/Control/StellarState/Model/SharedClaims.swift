import StellarAPI
package import StellarCore
package import StellarPlanning

extension Requester {
    /// Checks the host names, networks, ports and host directories that a limited login adds to an app. The app keeps those
    /// that it has.
    ///
    /// - Parameter all: The cluster's apps, by name.
    package func checkClaims(of app: App, among all: [String: DesiredApp]) throws(StellarError) {
        guard !apps.isEmpty else { return }
        let claims = SharedClaims(
            requester: self,
            app: app,
            current: all[app.name]?.specs ?? [],
            foreign: all.values.filter { !covers(app: $0.app.name) }.sorted(by: DesiredApp.isOlder).flatMap(\.specs),
            owners: NetworkOwners(all.values)
        )
        guard let refusal = claims.refusal else { return }
        throw StellarError(
            .permissionDenied,
            "the login \(name) is limited to the apps \(apps.joined(separator: ", ")), and cannot \(refusal)"
        )
    }

    /// Refuses an app that needs a host name or port of an app that this login does not cover, without naming that app.
    ///
    /// Call it before the checks for every role, whose errors say more.
    package func checkConflicts(of app: App, among all: [String: DesiredApp], proxyPorts: [UInt16]) throws(StellarError)
    {
        guard !apps.isEmpty else { return }
        let foreign: [DesiredApp] = all.values.filter { !covers(app: $0.app.name) }
        if let host = ProxyHosts.holder(of: app, among: foreign)?.host {
            throw StellarError(.alreadyExists, "host name \(host) is already used by another app; choose another name")
        }
        let objection: String? = PortTable.objection(to: app, among: foreign, front: proxyPorts)
        guard objection != PortTable.objection(to: app, among: [DesiredApp](), front: proxyPorts) else { return }
        throw StellarError(
            .alreadyExists,
            "another app uses a port that \(app.name) or its host names need; a login without --apps can see which"
        )
    }

    /// Puts the services that name no network on a network of their app, if this client may not join the cluster's default one.
    package func confining(_ app: App, replacing current: DesiredApp?) -> App {
        let name = ServiceNetwork.clusterDefault.name
        guard !apps.isEmpty, current?.specs.contains(where: { $0.isOn(name) }) != true
        else { return app }
        var app = app
        for (index, service) in app.services.enumerated()
        where service.networkMode == .cluster && service.networks.isEmpty {
            app.services[index].networks = [ServiceNetwork(name: name)]
        }
        return app
    }
}

/// Finds changes that could affect the apps of other logins. Each refusal continues the sentence "the login cannot".
private struct SharedClaims {
    var requester: Requester
    var app: App
    /// The app's deployed specs.
    var current: [App]
    /// The specs of the apps that the login does not cover.
    var foreign: [App]
    var owners: NetworkOwners

    private static let deployOnce =
        "An admin must deploy this change once; after that, this login can deploy the app again"

    var refusal: String? {
        let networks = app.services.flatMap(\.joinedNetworks)
        return hostRefusal ?? portRefusal ?? mountRefusal ?? networks.lazy.compactMap(refusal(toJoin:)).first
    }

    /// Whether another app has the same name is checked later, for every role.
    private var hostRefusal: String? {
        let kept = Set(current.flatMap(\.domains))
        for host in app.domains where !kept.contains(host) {
            if host.contains("*") || IPv4Address(host) != nil { return "use the host name \(host). \(Self.deployOnce)" }
            let wildcard = ProxyPlace.wildcard(above: host)
            if foreign.contains(where: { $0.domains.contains(wildcard) }) {
                return "use \(host), which is already served by another app. \(Self.deployOnce)"
            }
        }
        return nil
    }

    private var portRefusal: String? {
        let kept = current.flatMap(\.services).flatMap(\.ports)
        for port in app.services.flatMap(\.ports) {
            let allowed = kept.filter { $0.transport == port.transport }.map(\.ports)
            if allowed.contains(where: { port.ports.clamped(to: $0) == port.ports }) { continue }
            return "publish port \(port.nodePorts). \(Self.deployOnce)"
        }
        return nil
    }

    private var mountRefusal: String? {
        for directory in requester.policy.allowedMounts {
            func mounts(_ app: App) -> Bool {
                app.services.flatMap(\.mounts).contains { $0.source.pathParts == directory.pathParts }
            }
            guard mounts(app), !current.contains(where: mounts), foreign.contains(where: mounts) else {
                continue
            }
            return "mount \(directory), which another app uses. \(Self.deployOnce). Or use a volume"
        }
        return nil
    }

    private func refusal(toJoin network: ServiceNetwork) -> String? {
        let name = network.clusterName(in: app.name)
        let neighbors = foreign.filter { $0.isOn(name) }
        let isOwn = owners[name].map(requester.covers(app:)) ?? (neighbors.isEmpty && network.isNamed(after: app.name))
        guard isOwn || current.contains(where: { $0.isOn(name) }) else {
            let ownNetwork = #". For a network of the app's own, remove "name", "external" or "network_mode""#
            return "join the network \(name). \(Self.deployOnce)" + (network.isExternal ? ownNetwork : "")
        }
        // The default network has no short names or aliases, and cannot be internal.
        guard !neighbors.isEmpty || !isOwn, name != ServiceNetwork.clusterDefault.name else { return nil }
        if network.isInternal, !isOwn, !neighbors.isEmpty,
            !(current + neighbors).flatMap({ $0.memberships(of: name) }).contains(where: \.isInternal)
        {
            return "make the shared network \(name) internal, which would affect other apps. Remove \"internal\""
        }
        return nameRefusal(on: name, isOwn: isOwn, neighbors: neighbors)
    }

    /// Refuses a new DNS name that could divert the connections of other apps.
    ///
    /// Any name can hide a host outside the cluster, so a guest may add none. The owner or the first member may add
    /// short names, because other apps join the network to use them.
    private func nameRefusal(on network: String, isOwn: Bool, neighbors: [App]) -> String? {
        let added = app.names(on: network).subtracting(current.flatMap { $0.names(on: network) })
        for name in added.sorted() {
            let isAllowed = (isOwn || neighbors.isEmpty) && !name.contains(".")
            // An app that has the name itself always reaches its own service.
            let isTaken = neighbors.contains { !$0.names(on: network).contains(name) && resolves(name, from: $0) }
            let hosts = [name, ProxyPlace.wildcard(above: name)]
            let isServed = foreign.contains { $0.domains.contains(where: hosts.contains) }
            guard isTaken || isServed || !isAllowed else { continue }
            return
                "add the name \(name) to the network \(network), where it could divert the connections of other apps. "
                + Self.deployOnce
        }
        return nil
    }

    /// Whether a name leads to an app that the login does not cover, on any of a client's networks.
    private func resolves(_ name: String, from client: App) -> Bool {
        let networks = Set(client.services.flatMap(\.joinedNetworks).map { $0.clusterName(in: client.name) })
        return networks.subtracting([ServiceNetwork.clusterDefault.name]).contains { network in
            foreign.contains {
                $0.isOn(network) && ($0.names(on: network).contains(name) || $0.hasContainer(named: name))
            }
        }
    }
}

extension App {
    fileprivate func memberships(of network: String) -> [ServiceNetwork] {
        services.flatMap(\.joinedNetworks).filter { $0.clusterName(in: name) == network }
    }

    fileprivate func isOn(_ network: String) -> Bool { !memberships(of: network).isEmpty }

    /// The service names and aliases that the app has on a network, in lower case.
    fileprivate func names(on network: String) -> Set<String> {
        let members = services.filter { $0.joinedNetworks.contains { $0.clusterName(in: name) == network } }
        let names: [String] = members.flatMap { [$0.name] + $0.aliases } + memberships(of: network).flatMap(\.aliases)
        return Set(names.map { $0.lowercased() })
    }

    /// Whether Docker Compose would give this name, such as `shop-web-1`, to one of the app's containers.
    fileprivate func hasContainer(named container: String) -> Bool {
        let words = container.split { $0 == "-" || $0 == "_" }
        let prefix = words.dropLast().joined(separator: "-")
        return words.last.flatMap { Int($0) } != nil && services.contains { "\(name)-\($0.name)" == prefix }
    }
}
