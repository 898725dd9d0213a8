import StellarCore
import StellarNet
import StellarState
import StellarSystem

/// Maintains the firewalls of this node's isolated containers. Each firewall admits the current IP addresses of its own
/// app.
actor Isolation {
    private let network: ContainerNetwork
    private let cache: LiveAppCache
    private let directory: ServiceDirectory
    private let owners: AddressOwners
    private var applied: [ContainerID: ContainerFirewall] = [:]
    /// Serializes updates for each app.
    private let turn = KeyedLock<String>()

    init(network: ContainerNetwork, cache: LiveAppCache, directory: ServiceDirectory, owners: AddressOwners) {
        (self.network, self.cache, self.directory, self.owners) = (network, cache, directory, owners)
    }

    /// Installs a replica's firewall before its process starts, and allows its address in the app's other firewalls on
    /// this node.
    func prepare(_ slot: Slot) async throws {
        guard slot.service.network else { return }
        if slot.service.isIsolated {
            try await network.makeNamespace("\(slot.id)")
            try await network.disableIPv6(of: "\(slot.id)")
            try await turn.withUncancelledLock(slot.id.app) {
                try await self.apply(ContainerFirewall(slot.service, trusted: self.trusted(slot.id.app)), to: slot.id)
            }
        }
        // The next update reports the failures of other containers.
        try? await update(slot.id.app)
    }

    /// Updates all firewalls. If one update fails, that firewall keeps its rules and the others are still updated.
    func update() async throws {
        let present = Set(owners.all.values)
        applied = applied.filter { present.contains($0.key) }
        var failure: (any Error)?
        for app in Set(present.map(\.app)) {
            do { try await update(app) } catch { failure = error }
        }
        if let failure { throw failure }
    }

    private func update(_ app: String) async throws {
        guard cache.current.apps[app]?.specs.contains(where: { $0.services.contains(where: \.isIsolated) }) == true
        else { return }
        try await turn.withUncancelledLock(app) { try await self.updateInTurn(app) }
    }

    private func updateInTurn(_ app: String) async throws {
        let trusted = trusted(app)
        for slot in cache.current.apps[app]?.slots(on: cache.store.node) ?? [] where slot.service.isIsolated {
            let firewall = ContainerFirewall(slot.service, trusted: trusted)
            guard applied[slot.id] != firewall,
                try await NetworkNamespace.exists(at: network.namespacePath("\(slot.id)"))
            else { continue }
            try await apply(firewall, to: slot.id)
        }
    }

    private func apply(_ firewall: ContainerFirewall, to id: ContainerID) async throws {
        try await network.apply(firewall, to: "\(id)")
        applied[id] = firewall
    }

    /// Returns the addresses that may connect to an app. These include the gateway, which is the source of health
    /// checks and forwarded ports.
    private func trusted(_ app: String) -> Set<IPv4Address> {
        let own = owners.all.filter { $0.value.app == app }.keys
        return Set(directory.addresses(of: app) + own + [network.subnet?.gateway].compactMap(\.self))
    }
}
