import ArgumentParser
import StellarAPI
import StellarCore
import StellarRPC
import SwiftProtobuf

struct NodeDrain: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "drain",
        abstract: "Move all replicas off a node.",
        usage: "sctl [global options] node drain <node> [--with-volumes] [--deadline <duration>]",
        discussion: """
            Each replica becomes ready on its new node before the old one stops, unless its service has to stop \
            first. The node gets no new replicas until you run 'sctl node uncordon'. Ctrl-C does not stop the drain, \
            but it cancels a volume move.

            Replicas with volumes move only if you pass --with-volumes. Replicas that are pinned to the node or \
            mount its paths never move, except with read-only system paths such as /proc. If a replica cannot move, \
            the command exits with \
            \(SctlExit.conflict.rawValue). Replicas of global services do not count.

            EXAMPLES:
              sctl node drain node-2
              sctl node drain node-2 --with-volumes
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var argument: NodeArgument

    @Flag(help: "Also move the volumes of running and stopped services. Unused volumes and copies stay.")
    var withVolumes = false

    @Option(
        name: .long,
        help: ArgumentHelp(
            "How long to wait for replicas to move, not counting volume moves. On timeout, the command exits "
                + "with 9 and the moves continue.",
            valueName: "duration"
        )
    )
    var deadline = "10m"

    func validate() throws { _ = try limit }

    private var limit: Duration {
        get throws {
            guard let limit = GoDuration.parse(deadline), limit > .zero else {
                throw ValidationError("--deadline: \"\(deadline)\" is not a duration such as 10m")
            }
            return limit
        }
    }

    func run() async throws {
        let (node, left) = (try argument.name, try await drain())
        report(node, "drained", left.isEmpty ? "\(node) is empty" : "\(node) drained, except for global services")
        console.note("Before you turn \(node) off, check that your domains point to other nodes.".singleLine)
    }

    /// Drains the node, and returns the replicas of global services, which stay.
    @discardableResult
    func drain() async throws -> [ClusterScheduledReplica] {
        let node = try argument.name
        var state = try await withClient { try await $0.cluster.schedule(node, .drain) }
        let failures = withVolumes ? try await moveVolumes(from: node) : []
        if withVolumes { state = try await withClient { try await $0.cluster.schedule(node, .none) } }
        let left = try await waitForReplicas(on: node, from: state)
        for replica in left where !replica.staysBecause.isEmpty {
            console.note("\(replica.id) stays: \(replica.staysBecause)".singleLine)
        }
        let volumes = try await primaries(on: node)
        for volume in volumes where volume.use != .inUse {
            console.note(
                "volume \(volume.id) stays (\(volume.use.word)); to move it: sctl volumes move \(volume.id)".singleLine
            )
        }
        let late = left.filter(\.staysBecause.isEmpty).map { replica in
            let place = replica.target.isEmpty ? "" : " to \(replica.target)"
            return "\(replica.id) has not moved\(place)\(replica.status.isEmpty ? "" : ": \(replica.status)")"
                .singleLine
        }
        guard late.isEmpty else {
            throw Failure(failures + late + ["\(node) is not empty yet; the moves continue"], status: .notRunning)
        }
        let staying = left.filter { !$0.global }.map(\.id)
        guard staying.isEmpty else {
            let advice =
                volumes.contains { $0.use == .inUse && !$0.global }
                ? (withVolumes
                    ? "Fix the cause, and try again"
                    : "To move replicas with their volumes: sctl node drain \(node) --with-volumes")
                : "Change their app files, or stop them with sctl stop, and drain again"
            let summary = "\(node) still runs \(staying.joined(separator: ", ")). \(advice)"
            throw Failure(failures + [summary.singleLine], status: .conflict)
        }
        guard failures.isEmpty else { throw Failure(failures, status: .conflict) }
        return left
    }

    /// Waits until only replicas that cannot move are left, or until the deadline.
    private func waitForReplicas(
        on node: String,
        from first: ClusterScheduleResponse
    ) async throws -> [ClusterScheduledReplica] {
        let end = ContinuousClock.now + (try limit)
        let console = console
        return try await withClient { client in
            var state = first
            var shown = Set<String>()
            var nextReminder = ContinuousClock.now + .seconds(15)
            while state.replicas.contains(where: \.staysBecause.isEmpty), .now < end {
                for replica in state.replicas where !replica.target.isEmpty && shown.insert(replica.id).inserted {
                    console.note("moving \(replica.id) to \(replica.target)".singleLine)
                }
                if .now > nextReminder, let replica = state.replicas.first(where: \.staysBecause.isEmpty) {
                    nextReminder += .seconds(30)
                    let left = GoDuration.format(.seconds((end - .now).components.seconds))
                    console.note(
                        "waiting up to \(left) for \(replica.id) to move; see: sctl why \(replica.id)".singleLine
                    )
                }
                try await Task.sleep(for: .milliseconds(500))
                state = try await client.cluster.schedule(node, .none)
            }
            return state.replicas
        }
    }

    /// The volumes that have, or should have, their primary on a node.
    func primaries(on node: String) async throws -> [VolumeVolume] {
        try await withClient { try await $0.volumes.list(.with { $0.node = node }) }
            .volumes.filter { $0.role != .copy && $0.role != .diverged }
    }

    /// Moves the volumes that services have, one group at a time. One failure does not stop the other moves.
    ///
    /// - Returns: a message for each volume that did not move.
    private func moveVolumes(from node: String) async throws -> [String] {
        let console = console
        var moved = Set<String>()
        var failures: [String] = []
        for volume in try await primaries(on: node)
        where volume.use != .unused && !volume.global && !moved.contains(volume.id) {
            let result: Result<VolumeOutcome, RPCError> = try await withClient(limit: nil) { client in
                do {
                    return .success(
                        try await VolumeTransferPrinter.run(
                            client.volumes.move,
                            name: volume.id,
                            to: nil,
                            console: console
                        )
                    )
                } catch let error as RPCError {
                    return .failure(error)
                }
            }
            switch result {
            case .success(let outcome):
                moved.formUnion(outcome.volumes)
                for line in ["moved \(outcome.volumeList) to \(outcome.nodeList)"] + outcome.notes {
                    console.note(line.singleLine)
                }
            case .failure(let error):
                failures.append("the move of \(volume.id) did not finish: \(error.message)".singleLine)
            }
        }
        return failures
    }
}
