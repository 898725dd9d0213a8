package import Logging
package import StellarCore
package import StellarNet
package import StellarPlanning
package import StellarState
package import StellarSystem

/// Manages this node's published ports, which the firewall forwards to serving replicas.
///
/// A port that a host process is using is not published until that process releases it.
package actor NodePorts {
    /// The interval for retrying failures and checking whether a conflicting port has been released.
    private static let period = Duration.seconds(5)

    /// This node, with the labels of its configuration.
    private let node: Node
    private let cache: LiveAppCache
    private let directory: ServiceDirectory
    /// Replaces the host's port forwards.
    private let publish: @Sendable ([PortForward]) async throws -> Void
    /// Returns the host process that is using a port.
    private let holder: @Sendable (PublishedPort) -> String?
    private let controller: Controller
    private let logger: Logger
    private let turn = AsyncLock()

    /// The app versions and node labels from the last update, and the services that publish ports.
    private var basis: (versions: [String: AppVersion], labels: Labels, services: Set<String>)?
    /// The forwards in the firewall; nil until they have been applied.
    private var published: [PortForward]?
    /// Why the last change of the firewall failed; nil if it succeeded.
    package private(set) var failure: String?
    /// The ports that are not published on this node, with the reason for each.
    package private(set) var taken: [PublishedPort: String] = [:]

    package init(
        node: Node,
        cache: LiveAppCache,
        directory: ServiceDirectory,
        publish: @escaping @Sendable ([PortForward]) async throws -> Void,
        holder: @escaping @Sendable (PublishedPort) -> String?,
        clock: HostClock,
        logger: Logger
    ) {
        controller = Controller(failure: "cannot publish ports", clock: clock, logger: logger)
        (self.node, self.cache, self.directory) = (node, cache, directory)
        (self.publish, self.holder, self.logger) = (publish, holder, logger)
    }

    /// Descriptions of the current problems.
    package var problems: [String] {
        taken.map { "port \($0.key) is not published on this node: \($0.value)" }.sorted()
            + (failure.map { ["published ports may forward to the wrong containers: \($0)"] } ?? [])
    }

    /// All published ports of the cluster, with the number of replicas behind them.
    package func all(on nodes: [PortNode]) -> [(entry: PortTable.Entry, replicas: Int)] {
        let serving = directory.reachable()
        return PortTable(cache.received.apps.values, nodes: nodes).entries.map { ($0, serving[$0.service]?.count ?? 0) }
    }

    /// Watches apps, replicas and node labels until cancelled. The ports stay published afterwards.
    package func run() async {
        let labels = cache.store.received.changes(in: Tables.nodeLabels)
        let groups = cache.store.received.changes(in: Tables.nodeGroups)
        await controller.run(on: [cache.changes(), directory.news(), labels, groups]) { await follow() }
    }

    /// Nothing signals that the firewall works again or that another process has released a port.
    private var needsRetry: Bool { failure != nil || !taken.isEmpty }

    /// Applies a change of apps or replicas, ignoring replicas that publish no ports.
    private func follow() async {
        let changed = directory.takeChanges(for: .ports)
        if !needsRetry, let basis, basis.versions == cache.received.versions, basis.services.isDisjoint(with: changed),
            basis.labels == cache.store.received.portNode(own: node).node.labels
        {
            return
        }
        await update()
    }

    /// Updates the firewall to forward to the replicas that are serving now.
    package func update() async {
        await turn.withLock { await self.updateInTurn() }
        if needsRetry { controller.wake(after: Self.period) }
    }

    private func updateInTurn() async {
        let current = cache.received
        let local = cache.store.received.portNode(own: node)
        let table = PortTable(current.apps.values, nodes: [local])
        let services = table.entries.map(\.service)
        basis = (current.versions, local.node.labels, Set(services))
        _ = directory.takeChanges(for: .ports)
        var wanted: [PortForward] = []
        var taken: [PublishedPort: String] = [:]
        for (entry, holder) in table.refused where entry.isOpen(on: node.id) {
            taken[entry.port] = "it is in use by \(holder), so \(entry.service) cannot use it"
        }
        if !table.entries.isEmpty {
            let present = Set(published?.map(\.port) ?? [])
            let (all, own) = (directory.reachable(services), directory.reachable(services, on: node.id))
            for (_, forward) in table.forwards(on: node.id, all: all, own: own) {
                if !present.contains(forward.port), let program = holder(forward.port) {
                    taken[forward.port] =
                        "it is in use by \(program.withoutRemedies); \(ClusterListener.advice(forPortHeldBy: program))"
                } else {
                    wanted.append(forward)
                }
            }
        }
        if taken != self.taken {
            for (port, reason) in taken where self.taken[port] != reason {
                logger.warning("port not published", metadata: ["port": "\(port)", "reason": "\(reason)"])
            }
            self.taken = taken
        }
        guard wanted != published || failure != nil else { return }
        do {
            try await publish(wanted)
            (published, failure) = (wanted, nil)
        } catch {
            let reason = StellarError(of: error).message
            if failure != reason { logger.error("cannot publish ports", metadata: ["reason": "\(reason)"]) }
            failure = reason
        }
    }
}
