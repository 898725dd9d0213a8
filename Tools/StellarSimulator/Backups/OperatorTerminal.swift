import SimulatedGossip
import StellarBackup
import StellarCore
import StellarState

/// Runs an operator's commands one at a time, each with an optional fault, and keeps their history.
final class OperatorTerminal: @unchecked Sendable {  // why: one thread runs a simulation
    struct Fault {
        enum Kind: String, CaseIterable {
            case crash = "NODE's daemon crashes"
            case reboot = "NODE reboots"
            case partition = "NODE is cut off"
            case outage = "NODE has been off for a while"
            case fullDisk = "NODE's disk is full"
            case flakyHost = "NODE's operations fail at random"
            case storageDown = "the storage is down"
            case badDump = "dumps do not load"
            case badStart = "web exits soon after each start"
        }

        var kind: Kind
        var node: Int
        /// From the start of the command; 0 for a fault that is there already.
        var milliseconds: Int64 = 0
    }

    /// A broken rule, which ends the run.
    struct Violation: Error { var text: String }

    typealias Command<Value> = @Sendable (SimulatedDaemon, BackupCoordinator) async throws -> Value

    private final class Reply<Value>: @unchecked Sendable {  // why: one thread runs a simulation
        var result: Result<Value, StellarError>?
    }

    /// A fault of a node or of the storage ends after this time, even if the command still runs.
    private static let faultLimit = Duration.seconds(40)
    /// Longer than any timeout of a command.
    private static let commandLimit = Duration.seconds(1500)
    private static let pollInterval = Duration.milliseconds(50)
    /// How long a process lives with ``Fault/Kind/badStart``, in nanoseconds.
    private static let badLifetime: Int64 = 2_000_000_000

    private let cluster: ClusterSimulation
    var history: [String] = []
    /// The nodes that get no commands, because the scenario has taken them offline.
    var unreachable: Set<Int> = []
    /// Whether the last command started a process that ``Fault/Kind/badStart`` ends.
    private(set) var startedBadProcess = false

    init(_ cluster: ClusterSimulation) { self.cluster = cluster }

    /// Runs a command on a random node. The fault has ended when this returns.
    ///
    /// - Parameters:
    ///   - text: the command for the history; nil for one that only reads.
    ///   - isCoordinated: whether the node forwards the command to the backup coordinator.
    func run<Value: Sendable>(
        _ text: String?,
        fault: Fault? = nil,
        isCoordinated: Bool = false,
        _ command: @escaping Command<Value>
    ) throws -> Result<Value, StellarError> {
        if let fault, fault.milliseconds == 0 { inject(fault) }
        let nodes: [Int] = cluster.up.filter { !unreachable.contains($0) }
        var node = nodes[Int(cluster.draw() % UInt64(nodes.count))]
        if isCoordinated, case .success(let name)? = wait(on: node, for: { await $1.activeNode() }),
            !unreachable.contains(cluster.index(of: name))
        {
            node = cluster.index(of: name)
        }
        let result = wait(on: node, during: fault, for: command)
        if fault != nil { heal() }
        if let text {
            let cause = fault.map {
                " [\($0.milliseconds) ms: \($0.kind.rawValue.replacing("NODE", with: "n\($0.node)"))]"
            }
            history.append("n\(node)$ \(text)\(cause ?? "")")
        }
        if text != nil, case .failure(let error)? = result { history.append("    \(error.message)") }
        guard let result else { throw Violation(text: "the command never ends") }
        return result
    }

    /// Compares the facts about the hosts with those of the closest model, and returns an indented line for each difference.
    static func differences(of facts: [String], fromClosestOf models: [[String]]) -> String {
        let found: Set<String> = Set(facts)
        let expected: Set<String> =
            models.map(Set.init).min { $0.symmetricDifference(found).count < $1.symmetricDifference(found).count } ?? []
        let lines: [String] =
            expected.subtracting(found).map { "expected: \($0)" }
            + found.subtracting(expected).map { "found:    \($0)" }
        return lines.sorted().map { "\n    \($0)" }.joined()
    }

    private func wait<Value: Sendable>(
        on node: Int,
        during fault: Fault? = nil,
        for command: @escaping Command<Value>
    ) -> Result<Value, StellarError>? {
        let lost = StellarError(.unavailable, "the connection was lost")
        guard let life = cluster.lives[node], let daemon = life.daemon, let backups = life.backups else {
            return .failure(lost)
        }
        let reply = Reply<Value>()
        cluster.task(life) {
            do { reply.result = .success(try await command(daemon, backups)) } catch {
                reply.result = .failure(StellarError(of: error))
            }
        }
        let start = cluster.time
        startedBadProcess = false
        if let fault {
            cluster.run(for: .milliseconds(fault.milliseconds))
            if fault.milliseconds > 0 { inject(fault) }
            let limit = fault.kind == .badStart ? Self.commandLimit : Self.faultLimit
            let hasEnded = cluster.run(within: limit, every: Self.pollInterval) {
                if fault.kind == .badStart { endProcesses(startedAfter: start) }
                return reply.result != nil || !life.isAlive
            }
            if !hasEnded { heal() }
        }
        _ = cluster.run(within: Self.commandLimit, every: Self.pollInterval) { reply.result != nil || !life.isAlive }
        return reply.result ?? (life.isAlive ? nil : .failure(lost))
    }

    private func inject(_ fault: Fault) {
        switch fault.kind {
        case .crash, .reboot:
            if fault.kind == .crash { cluster.crash(fault.node) } else { cluster.reboot(fault.node) }
            cluster.run(for: .milliseconds(300))
            cluster.restart(fault.node)
        case .partition: cluster.gossip.network.groups = [fault.node: 1]
        case .outage:
            cluster.powerOff(fault.node)
            _ = cluster.run(within: Self.faultLimit) {
                cluster.up.allSatisfy {
                    !cluster.views(of: $0).contains { $0.id == "n\(fault.node)" && $0.isReachable }
                }
            }
        case .fullDisk: cluster.setDiskFull(true, on: fault.node)
        case .flakyHost:
            cluster.hosts[fault.node].faults = HostFaults(
                failure: 0.05,
                lie: 0.05,
                slowness: 0.03,
                slowest: .seconds(2)
            )
        case .storageDown: cluster.storage?.isDown = true
        case .badDump: for host in cluster.hosts { host.faults.broken = [.loadDump] }
        case .badStart: break
        }
    }

    private func endProcesses(startedAfter time: Int64) {
        for (node, host) in cluster.hosts.enumerated() {
            guard let start = host.starts.last(where: { $0.id.service == "web" }), start.time > time,
                host.running.contains("\(start.id)")
            else { continue }
            startedBadProcess = true
            if cluster.time - start.time >= Self.badLifetime { cluster.endProcess("\(start.id)", on: node, status: 1) }
        }
    }

    private func heal() {
        cluster.gossip.network.groups = [:]
        cluster.storage?.isDown = false
        for (node, host) in cluster.hosts.enumerated() {
            host.faults = HostFaults()
            cluster.setDiskFull(false, on: node)
            cluster.restart(node)
        }
    }
}
