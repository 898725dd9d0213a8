import SeededRandom
import SimulatedGossip
import StellarCore

/// A randomized test of a cluster, fully determined by a seed.
///
/// The seed chooses the number of nodes, the network conditions, and a series of fault episodes during which clients
/// send commands to random nodes. After each episode the faults are cleared and the invariants must hold (see
/// ``ClusterSimulation/converge()``).
package struct DaemonScenario: Sendable {
    /// The kind of workload and faults that a scenario uses.
    package enum Focus: Sendable {
        /// Three apps, and a few long episodes with all kinds of faults.
        case everything
        /// One app, and many short episodes of partitions and crashes. Exercises rollouts, rescheduling and leases.
        case rollouts
        /// ``VolumeSchedules`` instead of episodes.
        case volumes
        /// An ``OperatorYear`` instead of episodes.
        case backups
        /// A ``GrowingCluster`` instead of episodes. It adds the nodes itself.
        case growth
        /// A ``SitesOperator`` instead of episodes. It adds the nodes itself.
        case sites
    }

    /// The number of episodes in a ``Focus/rollouts`` scenario. They share one cluster startup and one final check.
    static let shortEpisodes = 20

    /// The number of schedules in a ``Focus/volumes`` scenario.
    static let volumeSchedules = 20

    let seed: UInt64
    let focus: Focus
    let nodes: Int
    let network: SimulatedNetwork
    let episodes: [DaemonEpisode]
    private let random: SplitMix64

    /// The result of a run.
    struct Outcome {
        var violations: [CommandLedger.Violation]
        var commands: Int
        var acknowledged: Int
        /// The number of commands whose daemon crashed before they finished.
        var interrupted: Int
        /// The number of acknowledged commands whose records were lost with a disk.
        var gone: Int
        /// The total number of scheduler jobs that ran.
        var jobs: Int
        /// A digest of the run, for checking that a seed is reproducible.
        var trace: UInt64
        /// The simulated time that the run took.
        var duration: Duration
    }

    init(seed: UInt64, focus: Focus = .everything) {
        (self.seed, self.focus) = (seed, focus)
        // Salt the seed so that the random sequence differs from those of the gossip and store simulations.
        var random = SplitMix64(seed: seed ^ 0x4441_454D_4F4E)
        let count = Int.random(in: focus == .everything ? 2...5 : focus == .backups ? 2...3 : 2...4, using: &random)
        nodes = focus == .growth || focus == .sites ? 0 : count
        var network = SimulatedNetwork()
        network.loss = [0, 0, 0.01, 0.05].randomElement(using: &random) ?? 0
        // Without a fault, each of the operator's commands must succeed.
        if focus == .backups || focus == .growth || focus == .sites { network.loss = 0 }
        network.latency = .microseconds(Int64.random(in: 50...5000, using: &random))
        network.jitter = .microseconds(Int64.random(in: 0...20_000, using: &random))
        self.network = network
        episodes =
            switch focus {
            case .everything:
                (0..<Int.random(in: 1...3, using: &random)).map { _ in DaemonEpisode(nodes: count, using: &random) }
            case .rollouts: (0..<Self.shortEpisodes).map { _ in DaemonEpisode(shortOn: count, using: &random) }
            case .volumes, .backups, .growth, .sites: []
            }
        self.random = random
    }

    /// Runs the scenario on a dedicated thread, so that only the simulation's scheduler runs the daemons' jobs.
    func run(with defect: SimulatedVolumes.Defect? = nil) async throws -> Outcome {
        try await ClusterSimulation.inOwnThread { run(in: $0, with: defect) }
    }

    private func run(in directory: String, with defect: SimulatedVolumes.Defect?) -> Outcome {
        var random = random
        let cluster = ClusterSimulation(seed: random.next(), directory: directory)
        cluster.gossip.network = network
        if focus == .backups { cluster.storage = SimulatedStorage() }
        // Leases require the nodes' clock rates to be within 10% of each other (Docs/Internals/Protocols.md).
        var machines = SplitMix64(seed: seed)
        for _ in 0..<nodes { cluster.add(rate: .random(in: 0.96...1.04, using: &machines)) }
        var clients = SimulatedClients(seed: random.next(), focus: focus)
        for host in cluster.hosts { host.volumeDefect = defect }
        cluster.run(for: .seconds(2))
        if focus == .backups { OperatorYear(cluster, seed: random.next()).run() }
        if focus == .growth { GrowingCluster(cluster, seed: random.next()).run() }
        if focus == .sites { SitesOperator(cluster, seed: random.next()).run() }
        if focus == .volumes {
            var schedules = VolumeSchedules(cluster, seed: random.next())
            while schedules.count < Self.volumeSchedules, cluster.ledger.violations.isEmpty {
                schedules.runNext(on: network)
            }
        }
        for (index, episode) in episodes.enumerated() where cluster.ledger.violations.isEmpty {
            episode.run(cluster, &clients, using: &random)
            cluster.recover(network)
            if cluster.ledger.violations.isEmpty, focus == .everything || index == episodes.count - 1 {
                cluster.converge()
            }
        }
        if focus == .rollouts || focus == .everything && seed.isMultiple(of: 4), cluster.ledger.violations.isEmpty {
            cluster.checkHealing(of: .random(in: 0..<nodes, using: &machines))
        }
        let outcome = Outcome(
            violations: cluster.ledger.violations,
            commands: cluster.ledger.commands.count,
            acknowledged: cluster.ledger.acknowledged,
            interrupted: cluster.ledger.interrupted,
            gone: cluster.ledger.gone,
            jobs: cluster.scheduler.count,
            trace: cluster.gossip.trace ^ UInt64(cluster.scheduler.count) << 32,
            duration: .nanoseconds(cluster.time)
        )
        cluster.end()
        return outcome
    }
}

extension DaemonScenario: CustomStringConvertible {
    /// A summary of the scenario, for failure reports.
    package var description: String {
        guard nodes > 0 else { return "seed \(seed): \(focus)" }
        let steps = episodes.isEmpty ? "\(focus)" : episodes.map { "\($0)" }.joined(separator: "; ")
        return "seed \(seed): daemons on \(nodes) nodes, \(Int(network.loss * 100)) % loss; \(steps)"
    }
}
