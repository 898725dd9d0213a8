import SimulatedGossip
import StellarCore
import StellarOrchestrator
import StellarState

/// Runs a ``FailureScript`` on a ``ClusterSimulation`` and records a ``Timeline``.
final class ScriptRun: @unchecked Sendable {  // why: one thread runs a simulation
    /// How often the running replicas are sampled.
    private static let period = Duration.milliseconds(100)
    /// How long the cluster runs before apps are deployed, because newly started daemons do not grant leases.
    private static let warmUp = Duration.seconds(120)
    private static let createLimit = Duration.seconds(600)

    private let script: FailureScript
    private let cluster: ClusterSimulation
    private var timeline: Timeline
    /// The simulated time at which the script starts, in nanoseconds.
    private var start: Int64 = 0
    private var poweredOff: Set<Int> = []
    /// The network partition of each node that was cut off, kept across power cycles. All other nodes are in partition
    /// 0.
    private var sides: [Int: Int] = [:]

    /// Runs the script and returns its timeline.
    ///
    /// - Throws: `AppError` if one of the initial apps cannot be deployed.
    static func play(_ script: FailureScript) async throws -> Timeline {
        try await ClusterSimulation.inOwnThread { directory in Result { try ScriptRun(script, directory).play() } }
            .get()
    }

    private init(_ script: FailureScript, _ directory: String) {
        self.script = script
        cluster = ClusterSimulation(seed: script.seed, directory: directory)
        timeline = Timeline(nodes: script.nodes.map(\.id), duration: script.duration)
    }

    private var now: Duration { .nanoseconds(cluster.time - start) }

    private func play() throws -> Timeline {
        defer { cluster.end() }
        try prepare()
        start = cluster.time
        cluster.onEvent = { [unowned self] node, text in timeline.add(text, at: now, on: script.nodes[node].id) }
        observe()
        var steps = script.steps[...]
        while now <= script.duration {
            while let step = steps.first, step.time <= now { perform(steps.removeFirst().action) }
            observe()
            cluster.run(for: Self.period)
        }
        return timeline
    }

    /// Starts the nodes and the apps.
    private func prepare() throws {
        for node in script.nodes { cluster.add(node) }
        cluster.run(for: Self.warmUp)
        for app in script.apps {
            var outcome: StellarError??
            give(.create(app), on: 0) { outcome = $0 }
            _ = cluster.run(within: Self.createLimit) { outcome != nil }
            if let failure = outcome ?? nil {
                throw AppError(failure.code, "cannot create \(app.name): \(failure.message)")
            }
        }
        cluster.run(for: ClusterSimulation.restTime)
    }

    private func observe() {
        var running: Set<Timeline.Process> = []
        for (index, host) in cluster.hosts.enumerated() {
            for id in host.running {
                guard let service = host.containers[id]?.service, let replica = ContainerID(id) else { continue }
                // Strip the digest that the deploy added.
                let image = String(service.image.prefix { $0 != "@" })
                if script.failingImages.isDisjoint(with: [image, service.image]) {
                    running.insert(.init(node: script.nodes[index].id, id: replica, image: image))
                } else {
                    cluster.endProcess(id, on: index, status: 1)
                }
            }
        }
        timeline.observe(running, at: now)
    }

    private func perform(_ action: FailureScript.Action) {
        switch action {
        case .nodes(let change, let nodes):
            timeline.add("\(change.rawValue) \(nodes.map { script.nodes[$0].id }.joined(separator: ", "))", at: now)
            let side = (sides.values.max() ?? 0) + 1
            for index in nodes { perform(change, index, newSide: side) }
        case .command(let command, let node):
            timeline.add("\(command)", at: now)
            let index = node ?? cluster.up.first ?? 0
            give(command, on: index) { [self] failure in
                timeline.add(
                    "\(command) \(failure.map { "failed: \($0.message)" } ?? "succeeded")",
                    at: now,
                    on: script.nodes[index].id
                )
            }
        case .crash(let id):
            let hosts = cluster.hosts.indices.filter { cluster.hosts[$0].running.contains("\(id)") }
            timeline.add("crash \(id)\(hosts.isEmpty ? ": it is not running" : "")", at: now)
            for index in hosts { cluster.endProcess("\(id)", on: index, status: 1) }
        }
    }

    private func perform(_ change: FailureScript.NodeChange, _ index: Int, newSide: Int) {
        switch change {
        case .powerOff:
            poweredOff.insert(index)
            cluster.powerOff(index)
        case .powerOn:
            poweredOff.remove(index)
            cluster.restart(index)
        case .killDaemon: cluster.crash(index)
        case .startDaemon: if !poweredOff.contains(index) { cluster.restart(index) }
        case .cutOff: sides[index] = newSide
        case .reconnect: sides[index] = nil
        case .drain: cluster.schedule(index, .draining)
        case .uncordon: cluster.schedule(index, nil)
        }
        if !poweredOff.contains(index) { cluster.gossip.network.groups[index] = sides[index] }
    }

    /// Starts a command on a node. `ended` is called with the error, or with nil on success. It is not called if the
    /// daemon crashes first.
    private func give(_ command: FailureScript.Command, on index: Int, ended: @escaping (StellarError?) -> Void) {
        guard let life = cluster.lives[index], let apps = life.daemon?.apps else {
            return ended(StellarError(.unavailable, "the daemon is not running"))
        }
        nonisolated(unsafe) let ended = ended  // why: one thread runs a simulation
        cluster.task(life) {
            do {
                switch command {
                case .create(let app): try await apps.create(app) { _ in }
                case .scale(let name, let replicas):
                    try await apps.scale(name, to: replicas) { _ in }
                case .delete(let name): try await apps.delete(name) { _ in }
                }
                ended(nil)
            } catch {
                ended(StellarError(of: error))
            }
        }
    }
}
