import Logging
import StellarCore
import StellarNet
import StellarState
import StellarSystem

/// This node's published ports: has the firewall lead them to the replicas that take requests.
///
/// A port that a program of the host has stays with that program, until it ends.
actor NodePorts {
    /// How often to try again what failed, and to look whether a program has ended that has a port.
    private static let period = Duration.seconds(5)

    private let node: String
    private let cache: LiveAppCache
    private let directory: ServiceDirectory
    /// Publishes the ports on the host, and no others.
    private let publish: @Sendable ([PortForward]) async throws -> Void
    /// The program of this host that has a port.
    private let holder: @Sendable (PublishedPort) -> String?
    private let controller: Controller
    private let logger: Logger
    private let turn = KeyedLock<Int>()

    /// The records that the last update saw, and their services with ports.
    private var basis: (versions: [String: AppVersion], services: Set<String>)?
    /// nil until the host has them.
    private var published: [PortForward]?
    private var failure: String?
    /// Why this node does not have a port.
    private(set) var taken: [PublishedPort: String] = [:]

    init(
        node: String,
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

    /// What is wrong, in words.
    var problems: [String] {
        taken.map { "port \($0.key) is not published here: \($0.value)" }.sorted()
            + (failure.map { ["published ports may lead to the wrong containers: \($0)"] } ?? [])
    }

    /// All published ports of the cluster, with the number of replicas behind them.
    func all() -> [(entry: PortTable.Entry, replicas: Int)] {
        let serving = directory.serving()
        return PortTable(cache.current.apps.values).entries.map { ($0, serving[$0.service]?.count ?? 0) }
    }

    /// Follows apps and replicas until cancelled. The ports stay.
    func run() async {
        await controller.run(on: [cache.changes(), directory.news()]) { await follow() }
    }

    /// Nothing signals that the firewall works again or that another process has released a port.
    private var needsRetry: Bool { failure != nil || !taken.isEmpty }

    /// A replica without ports changes nothing.
    private func follow() async {
        let changed = directory.takeChanges(for: .ports)
        if !needsRetry, let basis, basis.versions == cache.current.versions, basis.services.isDisjoint(with: changed) {
            return
        }
        await update()
    }

    /// Returns when the host's ports lead to the replicas that take requests now.
    func update() async {
        await turn.withUncancelledLock(0) { await self.updateInTurn() }
        if needsRetry { controller.wake(after: Self.period) }
    }

    private func updateInTurn() async {
        let current = cache.current
        let table = PortTable(current.apps.values)
        let services = table.entries.map(\.service)
        basis = (current.versions, Set(services))
        _ = directory.takeChanges(for: .ports)
        var wanted: [PortForward] = []
        var taken: [PublishedPort: String] = [:]
        for (entry, holder) in table.refused where entry.mode == .mesh || entry.nodes.contains(node) {
            taken[entry.port] = "\(holder) has it, and not \(entry.service)"
        }
        if !table.entries.isEmpty {
            let present = Set(published?.map(\.port) ?? [])
            let (all, own) = (directory.serving(services), directory.serving(services, on: node))
            for (_, forward) in table.forwards(on: node, all: all, own: own) {
                if !present.contains(forward.port), let program = holder(forward.port) {
                    taken[forward.port] = "\(program) has it; stop it, or publish another port"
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
        guard wanted != published else { return }
        do {
            try await publish(wanted)
            (published, failure) = (wanted, nil)
        } catch {
            let reason = Cause(of: error).message
            if failure != reason { logger.error("cannot publish ports", metadata: ["reason": "\(reason)"]) }
            failure = reason
        }
    }
}
