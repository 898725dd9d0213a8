import StellarAPI
import StellarCore
import SwiftProtobuf

extension ClusterClient {
    /// Receives the progress of a drain or a removal, one event at a time and in order.
    public typealias NodeProgressHandler = @Sendable (NodeEvent) async -> Void

    /// How long a drain waits for replicas by default, and a removal for new standby copies.
    public static let defaultDrainTimeout = Duration.seconds(600)

    /// Moves all replicas off a node, as `sctl node drain` does. The node gets no new replicas until it is uncordoned.
    ///
    /// This needs the `admin` role. Cancelling the task cancels a volume move, but not the drain.
    ///
    /// - Parameters:
    ///   - node: The node's name.
    ///   - movingVolumes: Also moves the volumes of running and stopped services. Unused volumes and copies stay.
    ///   - timeout: How long to wait for replicas to move, not counting volume moves. The moves continue afterwards.
    ///   - progress: Receives the progress.
    /// - Returns: The names of the replicas of global services, which stay.
    /// - Throws: ``NodeError`` if another replica is still on the node, or a volume did not move.
    @discardableResult
    public func drainNode(
        _ node: String,
        movingVolumes: Bool = false,
        timeout: Duration = defaultDrainTimeout,
        progress: @escaping NodeProgressHandler = { _ in }
    ) async throws -> [String] {
        var left = try await call(timeout: Self.queryTimeout) { try await $0.cluster.schedule(node, .drain) }.replicas
        let failures = movingVolumes ? try await moveVolumes(from: node, progress: progress) : []
        if movingVolumes { left = try await replicas(on: node) }
        left = try await wait(for: left, toLeave: node, timeout: timeout, progress: progress)
        for replica in left where !replica.staysBecause.isEmpty {
            await progress(.message("\(replica.id) stays: \(replica.staysBecause)"))
        }
        let volumes = try await primaries(on: node)
        for volume in volumes where volume.use != .inUse {
            let advice = "to move it: \(Remedy("volumes", "move", volume.id))"
            await progress(.message("volume \(volume.id) stays (\(volume.use.word)); \(advice)"))
        }
        let late = left.filter(\.staysBecause.isEmpty).map { replica in
            let place = replica.target.isEmpty ? "" : " to \(replica.target)"
            return "\(replica.id) has not moved\(place)\(replica.status.isEmpty ? "" : ": \(replica.status)")"
        }
        guard late.isEmpty else {
            throw NodeError(.unfinished, failures + late + ["\(node) is not empty yet; the moves continue"])
        }
        let staying = left.filter { !$0.global }.map(\.id)
        guard staying.isEmpty else {
            let advice =
                volumes.contains { $0.use == .inUse && !$0.global }
                ? (movingVolumes
                    ? "Fix the cause, and try again"
                    : "To move replicas with their volumes: \(Remedy("node", "drain", node, "--with-volumes"))")
                : "Change their app files, or stop them with \(Remedy("stop")), and drain again"
            throw NodeError(.blocked, failures + ["\(node) still runs \(staying.joined(separator: ", ")). \(advice)"])
        }
        guard failures.isEmpty else { throw NodeError(.blocked, failures) }
        return left.map(\.id)
    }

    func replicas(on node: String) async throws -> [ClusterScheduledReplica] {
        try await query { try await $0.cluster.schedule(node, .none) }.replicas
    }

    /// The volumes that have, or should have, their primary on a node.
    func primaries(on node: String) async throws -> [VolumeVolume] {
        try await query { try await $0.volumes.list(.with { $0.node = node }) }
            .volumes.filter { $0.role != .copy && $0.role != .diverged }
    }

    /// Waits until only replicas that cannot move are left, or until the timeout. Returns the replicas that are left.
    private func wait(
        for first: [ClusterScheduledReplica],
        toLeave node: String,
        timeout: Duration,
        progress: NodeProgressHandler
    ) async throws -> [ClusterScheduledReplica] {
        let end = ContinuousClock.now + timeout
        var left = first
        var shown = Set<String>()
        var nextReminder = ContinuousClock.now + .seconds(15)
        while let next = left.first(where: \.staysBecause.isEmpty), .now < end {
            for replica in left where !replica.target.isEmpty && shown.insert(replica.id).inserted {
                await progress(.message("moving \(replica.id) to \(replica.target)"))
            }
            if .now > nextReminder {
                nextReminder += .seconds(30)
                let time = GoDuration.format(.seconds((end - .now).components.seconds))
                await progress(.message("waiting up to \(time) for \(next.id) to move; see: \(Remedy("why", next.id))"))
            }
            try await Task.sleep(for: .milliseconds(500))
            left = try await replicas(on: node)
        }
        return left
    }

    /// Moves the volumes that services have, one group at a time. One failure does not stop the other moves.
    ///
    /// - Returns: A message for each volume that did not move.
    private func moveVolumes(from node: String, progress: @escaping NodeProgressHandler) async throws -> [String] {
        var moved = Set<String>()
        var failures: [String] = []
        for volume in try await primaries(on: node)
        where volume.use != .unused && !volume.global && !moved.contains(volume.id) {
            let outcome: VolumeChange
            do {
                outcome = try await moveVolume(volume.id) { await progress(.transfer($0)) }
            } catch {
                try Task.checkCancellation()
                failures.append("the move of \(volume.id) did not finish: \(error)")
                continue
            }
            moved.formUnion(outcome.volumes)
            let summary = "moved \(outcome.volumes.joined(separator: ", ")) to \(outcome.nodes.joined(separator: ", "))"
            for line in [summary] + outcome.notes { await progress(.message(line)) }
        }
        return failures
    }
}
