import SeededRandom
import SimulatedGossip
import StellarAgent
import StellarCore
import StellarOrchestrator
import StellarPlanning
import StellarState
import StellarStore

/// A period of fault injection during which clients keep sending commands.
struct DaemonEpisode: Sendable, Hashable, CustomStringConvertible {
    var fault: DaemonFault
    /// Whether host operations randomly fail, report false failures or run slowly during the episode.
    var hasHostFaults: Bool
    /// The number of nodes that are partitioned from the rest during the episode.
    var cutOff: Int
    var duration: Duration

    init(nodes: Int, using random: inout SplitMix64) {
        fault = DaemonFault(using: &random)
        hasHostFaults = Int.random(in: 0..<3, using: &random) == 0
        cutOff = Int.random(in: 0..<3, using: &random) == 0 ? Int.random(in: 1...max(nodes / 2, 1), using: &random) : 0
        duration = .seconds(Int64.random(in: 5...40, using: &random))
    }

    /// Creates a short episode with a partition, a node fault or both. It lasts about as long as `lost_after`.
    init(shortOn nodes: Int, using random: inout SplitMix64) {
        let crash = DaemonFault.crashes([.random(in: 1...1000, using: &random)])
        let pause = DaemonFault.pause(.seconds(Int64.random(in: 1...8, using: &random)))
        fault = [.none, .none, crash, crash, .reboot, pause, .exits(1), .drain].randomElement(using: &random) ?? .none
        hasHostFaults = false
        let isSplit = fault == .none || Int.random(in: 0..<4, using: &random) == 0
        cutOff = isSplit ? Int.random(in: 1...nodes / 2, using: &random) : 0
        duration = .seconds(Int64.random(in: 4...15, using: &random))
    }

    var description: String {
        "\(fault) for \(duration)" + (hasHostFaults ? ", host faults" : "") + (cutOff > 0 ? ", \(cutOff) cut off" : "")
    }

    func run(_ cluster: ClusterSimulation, _ clients: inout SimulatedClients, using random: inout SplitMix64) {
        if hasHostFaults {
            let faults = HostFaults(failure: 0.04, lie: 0.04, slowness: 0.04, lostEvents: 0.5, sickness: 0.5)
            for host in cluster.hosts { host.faults = faults }
        }
        for index in (0..<cluster.count).shuffled(using: &random).prefix(cutOff) {
            cluster.gossip.network.groups[index] = 1
        }
        fault.run(for: duration, cluster, &clients, using: &random)
    }
}

/// The main fault of an episode.
enum DaemonFault: Sendable, Hashable {
    case none
    /// Daemons crash and restart. Each value is the number of scheduler jobs to run before one crash.
    case crashes([Int])
    /// A host reboots, which kills its daemon and its containers.
    case reboot
    /// A daemon is suspended for the given time, as if by SIGSTOP.
    case pause(Duration)
    /// The given number of container processes exit unexpectedly.
    case exits(Int)
    /// A node restarts with an empty disk.
    case lostDisk
    /// A node restarts with an old copy of its disk.
    case oldDisk
    /// A node stays down until the others have purged the tombstones written in its absence, and then restarts.
    case monthsAway
    /// A node is drained and later uncordoned.
    case drain
    /// The wall clocks of successive nodes jump by the given numbers of seconds. All are corrected at the end.
    case clocks([Int64])

    init(using random: inout SplitMix64) {
        switch Int.random(in: 0..<17, using: &random) {
        case 0: self = .none
        case 1, 2, 3, 4:
            self = .crashes(
                (0..<Int.random(in: 1...4, using: &random)).map { _ in
                    Int.random(in: 1...6000, using: &random)
                }
            )
        case 5, 6: self = .reboot
        case 7: self = .pause(.seconds(Int64.random(in: 1...30, using: &random)))
        case 8, 9: self = .exits(Int.random(in: 1...5, using: &random))
        case 10: self = .lostDisk
        case 11: self = .oldDisk
        case 12: self = .monthsAway
        case 13, 14: self = .drain
        default:
            let day: Int64 = 86_400
            let errors = [-400 * day, -3600, -2, 2, 3600, 800 * day]
            self = .clocks(
                (0..<Int.random(in: 1...4, using: &random)).compactMap { _ in errors.randomElement(using: &random) }
            )
        }
    }

    func run(
        for duration: Duration,
        _ cluster: ClusterSimulation,
        _ clients: inout SimulatedClients,
        using random: inout SplitMix64
    ) {
        let node = Int.random(in: 0..<cluster.count, using: &random)
        func work(_ duration: Duration) { clients.run(for: duration, cluster) }
        switch self {
        case .none: work(duration)
        case .crashes(let counts):
            for count in counts {
                let node = Int.random(in: 0..<cluster.count, using: &random)
                cluster.crashes.append((cluster.scheduler.count + count, node))
            }
            for _ in 0..<3 {
                work(duration / 3)
                for index in 0..<cluster.count where Bool.random(using: &random) { cluster.restart(index) }
            }
        case .reboot:
            work(duration / 3)
            cluster.reboot(node)
            work(duration / 3)
            cluster.restart(node)
            work(duration / 3)
        case .pause(let pause):
            work(duration / 3)
            cluster.pause(node, for: pause)
            work(duration / 3 * 2)
            cluster.run(for: pause)
        case .exits(let count):
            for _ in 0..<count {
                work(duration / count)
                let index = Int.random(in: 0..<cluster.count, using: &random)
                guard let id = cluster.hosts[index].running.randomElement(using: &random) else { continue }
                cluster.endProcess(id, on: index, status: [0, 1, 137].randomElement(using: &random) ?? 1)
            }
        case .clocks(let errors):
            for (index, error) in errors.enumerated() {
                cluster.clockErrors[(node + index) % cluster.count] = error
                work(duration / errors.count)
            }
            cluster.clockErrors = [:]
        case .drain:
            cluster.schedule(node, .draining)
            work(duration)
            cluster.schedule(node, nil)
        case .lostDisk: replaceDisk(of: node, withCopy: false, duration, cluster, &clients)
        case .oldDisk: replaceDisk(of: node, withCopy: true, duration, cluster, &clients)
        case .monthsAway:
            work(duration / 3)
            cluster.crash(node)
            // Records that only this node has will be quarantined when it returns, so do not expect them to survive.
            cluster.forgetCommands(of: node)
            work(duration / 3)
            cluster.passMonths()
            work(duration / 3)
            cluster.restart(node)
        }
    }

    private func replaceDisk(
        of node: Int,
        withCopy isCopy: Bool,
        _ duration: Duration,
        _ cluster: ClusterSimulation,
        _ clients: inout SimulatedClients
    ) {
        clients.run(for: duration / 3, cluster)
        cluster.copyDisk(node)
        clients.run(for: duration / 3, cluster)
        cluster.crash(node)
        clients.run(for: duration / 3, cluster)
        cluster.replaceDisk(node, withCopy: isCopy)
        cluster.forgetCommands(of: node)
        cluster.restart(node)
    }
}

extension ClusterSimulation {
    /// Tells the ledger that commands whose records exist only on this node are allowed to be lost.
    func forgetCommands(of node: Int) {
        ledger.lostDisk(of: node) { command, version in
            lastDaemons.enumerated().contains { index, daemon in
                guard index != node, let store = daemon?.store, let records = store.records(of: command.app) else {
                    return false
                }
                if command.isOverride { return command.entries.allSatisfy(store.holds) }
                return AppVersion.Write(records.revision) >= version
            }
        }
    }

    /// Sets a node's scheduling state through the first running daemon. Pass nil to uncordon the node.
    func schedule(_ node: Int, _ schedule: NodeSchedule?) {
        guard let life = up.compactMap({ lives[$0] }).first(where: { $0.daemon != nil }), let daemon = life.daemon
        else { return }
        task(life) { try? await daemon.apps.maintenance.setSchedule(of: self.node(node).id, schedule) }
    }

    /// Makes a container's process exit. The exit event is dropped with probability ``HostFaults/lostEvents``.
    func endProcess(_ id: String, on index: Int, status: UInt32) {
        hosts[index].end(id, status)
        let isLost = Double(draw() >> 11) * 0x1p-53 < hosts[index].faults.lostEvents
        guard !isLost else { return }
        after(5_000_000) { self.lives[index]?.daemon?.signals.yield(.exited(id: id, status: status)) }
    }
}
