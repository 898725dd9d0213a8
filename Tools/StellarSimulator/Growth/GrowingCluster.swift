import SeededRandom
import SimulatedGossip
import StellarCore
import StellarOrchestrator
import StellarPlanning
import StellarState
import StellarStore

/// Grows a cluster from one node to several sites, and checks two rules against a ``GrowthModel``:
///
/// - Adding a node moves nothing and opens no port unannounced, and an app depends on as few nodes as possible.
/// - A command changes only what it names, even if it is given on one side of a partition.
///
/// Commands run one at a time.
final class GrowingCluster: @unchecked Sendable {  // why: one thread runs a simulation
    private typealias Violation = GrowthChecks.Violation

    private static let steps = 16
    /// Enough for several nodes at one site, and for a minority of more than one node.
    private static let maximumNodes = 5
    private static let maximumApps = 4
    /// Long enough to declare a node dead and to reschedule its replicas.
    private static let outage = Service.defaultLostAfter + .seconds(30)
    /// Longer than any timeout of a command.
    private static let commandLimit = Duration.seconds(1500)

    private let cluster: ClusterSimulation
    private var random: SplitMix64
    private var commands: GrowthCommands
    private var checks: GrowthChecks
    private var model = GrowthModel()
    private var history: [String] = []
    /// The result of the last command, or nil while it runs.
    private var reply: Result<Void, StellarError>?

    /// - Parameter cluster: a simulation without nodes.
    init(_ cluster: ClusterSimulation, seed: UInt64) {
        self.cluster = cluster
        random = SplitMix64(seed: seed)
        commands = GrowthCommands(seed: ~seed)
        checks = GrowthChecks(cluster)
    }

    /// Records the first violation in the cluster's ledger, with the steps that led to it.
    func run() {
        do {
            try addNode(at: random.pick([GrowthChecks.internet, 1]))
            for _ in 0..<2 { try give(commands.newApp()) }
            for _ in 0..<Self.steps { try step() }
        } catch {
            let lines = [(error as? Violation)?.text ?? "\(error)"] + history + [placement]
            cluster.ledger.add(.unexpected, at: cluster.time, lines.joined(separator: "\n      "))
        }
    }

    private func step() throws {
        let choice = cluster.count == 1 ? 0 : random.pick(Array(0..<16))
        switch choice {
        case 0..<4 where cluster.count < Self.maximumNodes: try addNode(at: random.pick([checks.sites[0], 0, 1, 2]))
        case 4, 5: try evacuate(anyNode(), isFailure: choice == 4)
        case 6: try rebalance()
        case 7..<11: try partition()
        default:
            if model.apps.count < Self.maximumApps { try give(commands.newApp(on: random.oneIn(4) ? anyNode() : nil)) }
            for _ in 0..<2 { try give(nextCommand(for: anyApp(), in: model)) }
        }
    }

    private func anyNode() -> Int { random.pick(Array(0..<cluster.count)) }

    private func anyApp() -> String? { model.apps.keys.sorted().randomElement(using: &random) }

    // MARK: Nodes

    /// There are no tunnels or CLI here, so this publishes the node's address and group, and lists the new ports, as they would.
    private func addNode(at site: Int) throws {
        func exposure() -> PortExposure { PortExposure(checks.apps(on: 0).values, nodes: checks.portNodes(seenBy: 0)) }
        let node = cluster.count
        let before = checks.processes
        let oldExposure = node == 0 ? nil : exposure()
        let isPublic = site == GrowthChecks.internet
        let peers = checks.sites.enumerated().map { index, other in
            NodeGroups.Peer(
                id: "n\(index)",
                group: cluster.lives[0]?.daemon?.store.group(of: "n\(index)") ?? "",
                isPublic: other == GrowthChecks.internet,
                isNeighbor: other == site && !isPublic
            )
        }
        checks.sites.append(site)
        cluster.add()
        cluster.run(for: .seconds(3))
        try perform("join " + (isPublic ? "as a public node" : "at site \(site)"), on: node) { daemon in
            let name = "n\(node)"
            let group = NodeGroups.choose(for: name, isPublic: isPublic, among: peers)
            let addresses = NodeAddresses(public: isPublic ? ["203.0.113.\(node + 1)"] : [], apiPort: 9000)
            try await daemon.store.write([
                Tables.nodeTunnels.put(TunnelStatus(key: name, port: 7947, gossipPort: 7946), at: name),
                Tables.nodeAddresses.put(addresses, at: name),
                Tables.nodeGroups.put(NodeGroupRecord(name: group), at: name),
            ])
        }.get()
        cluster.run(for: NodeView.syncTime)
        for change in oldExposure.map({ exposure().opened(since: $0) }) ?? [] { show(change.message) }
        try settle()
        try checks.checkUndisturbed(before)
    }

    /// Drains a node or cuts its power, and then brings it back.
    private func evacuate(_ node: Int, isFailure: Bool) throws {
        let elsewhere = checks.processes.filter { $0.node != node }
        let before = model.apps.keys.sorted().map { (app: $0, singles: checks.singles(of: $0)) }
        history.append(placement)
        history.append("n\(node) \(isFailure ? "fails" : "is drained")")
        if isFailure { cluster.powerOff(node) } else { cluster.schedule(node, .draining) }
        cluster.run(for: Self.outage)
        try checks.checkPorts()
        for (app, singles) in before {
            let moved = checks.singles(of: app, seenBy: (node + 1) % cluster.count).filter { $0.value != "n\(node)" }
            try checks.check(moved, of: app, useAtMost: Set(singles.values).subtracting(["n\(node)"]).count)
        }
        history.append("n\(node) is back")
        cluster.gossip.network.groups = [:]
        if isFailure { cluster.restart(node) } else { cluster.schedule(node, nil) }
        cluster.run(for: NodeView.syncTime)
        try settle()
        try checks.checkUndisturbed(elsewhere)
    }

    private func rebalance() throws {
        let before = model.apps.keys.sorted().map { (app: $0, nodes: Set(checks.singles(of: $0).values)) }
        history.append(placement)
        try perform("rebalance", on: anyNode()) { _ = try await $0.apps.maintenance.rebalance("", isDryRun: false) }
            .get()
        try settle()
        for (app, nodes) in before { try checks.check(checks.singles(of: app), of: app, useAtMost: nodes.count) }
    }

    /// Splits the cluster, gives commands on both sides, and heals it.
    private func partition() throws {
        let nodes = (0..<cluster.count).shuffled(using: &random)
        let size = random.pick(Array(1...cluster.count / 2))
        let sides = [nodes[size...].sorted(), nodes[..<size].sorted()]
        var untouched = checks.processes
        history.append(placement)
        history.append("nodes \(sides[1]) are cut off")
        for node in sides[1] { cluster.gossip.network.groups[node] = 1 }
        cluster.run(for: random.pick([.zero, .seconds(15), Self.outage]))
        var views = [model, model]
        var entries: [GrowthModel.Entry] = []
        let contested = anyApp()
        for _ in 0..<random.pick([2, 3, 4]) {
            let side = random.pick([0, 1])
            let command = nextCommand(for: random.oneIn(5) ? anyApp() : contested, in: views[side])
            untouched = untouched.filter { $0.id.app != command.app }
            let node = random.pick(sides[side])
            let before = checks.apps(on: node)[command.app]
            let interrupts = before?.rollout != nil
            let succeeded = if case .success = try send(command, to: node) { true } else { false }
            cluster.run(for: .seconds(5))
            // A command that fails may still be recorded, for example if it only could not wait for a replica.
            let hasNewVersion = checks.apps(on: node)[command.app]?.latestRevision != before?.latestRevision
            if succeeded || hasNewVersion || checks.replicas(listedBy: node) != views[side].replicas {
                views[side].apply(command.change, to: command.app, interrupts: interrupts)
                entries.append(
                    GrowthModel.Entry(app: command.app, change: command.change, side: side, interrupts: interrupts)
                )
            }
            try checks.check(checks.replicas(listedBy: node), match: views[side])
            try checks.checkPorts()
        }
        history.append("the partition heals")
        cluster.gossip.network.groups = [:]
        let lost = model.merge(entries)
        try settle()
        try checks.checkUndisturbed(untouched)
        for (index, entry) in lost.enumerated() {
            let later = lost.dropFirst(index + 1).filter { $0.app == entry.app }
            // A deploy needs no alert of its own if its side has abandoned it, or deleted the app.
            let isWithdrawn = later.contains { if case .delete = $0.change { true } else { $0.interrupts } }
            if case .deploy = entry.change, !isWithdrawn { try checks.checkLostDeployIsReported(of: entry.app) }
            if case .delete = entry.change { try checks.checkLostRemovalIsReported(of: entry.app) }
        }
    }

    // MARK: Commands

    private func nextCommand(for name: String?, in view: GrowthModel) -> GrowthCommands.Command {
        guard let name, let app = view.apps[name] else { return commands.newApp() }
        return commands.next(for: name, app)
    }

    /// Gives a command to a healthy cluster, where it must succeed.
    private func give(_ command: GrowthCommands.Command) throws {
        let app = command.app
        let named = model.services(namedBy: command.change, in: app)
        let others = checks.processes.filter { $0.id.app != app || !named.contains($0.id.service) }
        let nodes = Set(checks.singles(of: app).values)
        let idle = checks.nodesWithIdleData(of: app).subtracting(nodes)
        let old = model.apps[app]
        try send(command, to: anyNode()).get()
        model.apply(command.change, to: app)
        try settle()
        try checks.checkUndisturbed(others)
        guard let old else {
            try checks.checkSpread(of: app)
            return try checks.check(checks.singles(of: app), of: app, useAtMost: 1)
        }
        // The last replica of a service that shrinks stays where it is, and a service returns to its data or its named node.
        let unavoidable = old.file.count { name, service in
            let before = old.replicas(of: name)
            let isTied = service.kind == .database || service.node != nil
            return model.apps[app]?.replicas(of: name) == 1 && (before > 1 || before == 0 && isTied)
        }
        // An app already depends on the node of a stopped database.
        let singles = checks.singles(of: app).filter { !idle.contains($0.value) }
        try checks.check(singles, of: app, useAtMost: nodes.count + unavoidable)
    }

    private func send(_ command: GrowthCommands.Command, to node: Int) throws -> Result<Void, StellarError> {
        if case .deploy(let file, _) = command.change { checks.read(file, of: command.app) }
        return try perform(command.description, on: node) { daemon in
            try await command.run(with: daemon.apps) { progress in
                if case .note(let text) = progress { self.show(text) }
            }
        }
    }

    private func perform(
        _ text: String,
        on node: Int,
        _ body: @escaping @Sendable (SimulatedDaemon) async throws -> Void
    ) throws -> Result<Void, StellarError> {
        history.append("n\(node)$ \(text)")
        guard let life = cluster.lives[node], let daemon = life.daemon else {
            throw Violation(text: "n\(node) is down")
        }
        reply = nil
        cluster.task(life) {
            do { self.reply = .success(try await body(daemon)) } catch {
                self.reply = .failure(StellarError(of: error))
            }
        }
        _ = cluster.run(within: Self.commandLimit) { reply != nil }
        guard let reply else { throw Violation(text: "the command never ends") }
        if case .failure(let error) = reply { show("Error: \(error.message)") }
        return reply
    }

    /// Shows the operator a line of output.
    private func show(_ message: String) {
        history.append("    \(message)")
        checks.read(message)
    }

    // MARK: Checks

    private var placement: String { "(\(checks.processes.map(\.description).sorted().joined(separator: ", ")))" }

    /// Waits until the cluster is at rest, and compares it with the model.
    private func settle() throws {
        let isAtRest = cluster.run(within: ClusterSimulation.convergenceLimit, every: .seconds(1)) {
            cluster.isConnected && cluster.isQuiet && checks.replicas == model.replicas
                && cluster.up.allSatisfy { checks.replicas(listedBy: $0) == model.replicas }
        }
        try checks.check(checks.replicas, match: model)
        guard isAtRest else { throw Violation(text: "the cluster does not come to rest") }
        try checks.checkSites()
        try checks.checkPorts()
        try checks.checkPortsAreOpen(in: model)
    }
}
