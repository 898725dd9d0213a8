import StellarCore
import StellarPlanning
package import StellarState
import StellarSystem

// The commands that send a volume to another node: copy and move.
extension VolumeCommands {
    /// Creates or updates a copy of a group of volumes on another node.
    package func copy(
        _ name: String,
        to target: String,
        _ progress: @escaping VolumeProgressHandler
    ) async throws -> Outcome {
        let group = try await finder.group(named: name)
        _ = try await context.availableNode(target)
        try await finder.checkSite(of: group[0].volume, allows: target)
        try await send(.copy(to: target), group, to: target, progress)
        return Outcome(volumes: group.map(\.volume), node: target)
    }

    /// Moves a group of volumes to another node, together with the replicas that use them.
    ///
    /// - Parameter requested: nil lets the scheduler choose. A node that the user names overrides the app file's constraints.
    /// - Parameter isConfirmed: whether the move may make ports public, or change the app's group.
    package func move(
        _ name: String,
        to requested: String?,
        isConfirmed: Bool = false,
        _ progress: @escaping VolumeProgressHandler
    ) async throws -> Outcome {
        let group = try await finder.group(named: name)
        let volumes = group.map(\.volume)
        let app = volumes[0].app
        let desired = context.cache.current.apps[app]
        if let hold = desired?.restore { throw AppError(.failedPrecondition, hold.explanation) }
        // A move would make a running rollout fail. One that waits for a node may need exactly this move.
        if desired?.isWaitingForNode(available: await context.nodes().availableIDs) == false {
            try desired?.checkNoRollout()
        }
        let slots = desired?.slots(using: volumes) ?? []
        if let slot = slots.first(where: \.service.isGlobal) {
            throw AppError(
                .failedPrecondition,
                "\(slot.id) belongs to a global service, so its volumes stay on their node"
            )
        }
        let services = volumes.flatMap { desired?.app.services(using: $0) ?? [] }
        let moving = services.flatMap { [$0] + (desired?.app.servicesSharingNode(with: $0) ?? []) }
        if requested == nil, let service = moving.first(where: { !$0.pinningPaths.isEmpty }) {
            throw AppError(
                .failedPrecondition,
                "\(app).\(service.name) also has bind mounts, which do not move. Copy them yourself, and then specify "
                    + "the node: \(Remedy("volumes", "move", volumes[0], "--to", "NODE"))"
            )
        }
        let destination: VolumeDestination = VolumeDestination(of: volumes, in: desired, finder: finder)
        let target: NodeView = try await destination.choose(requested, leaving: Set(group.compactMap(\.primary?.node)))
        if group.allSatisfy({ $0.primary?.node == target.id }) {
            throw AppError(.alreadyExists, "volume \(volumes[0]) is already on \(target.id)")
        }
        let relocation: VolumeRelocation = await VolumeRelocation(of: volumes, to: target.id, context)
        guard isConfirmed || relocation.notes.isEmpty else {
            throw AppError(
                .failedPrecondition,
                "nothing was moved. \(relocation.notes.joined(separator: " ")) To continue: \(Remedy("volumes", "move", volumes[0], "--to", target.id, "--yes"))"
            )
        }
        progress(VolumeProgress(.pulling))
        let pulled: AppOutcome
        do {
            pulled = try await context.agent(of: target).prepare(slots.flatMap(\.imagePulls)) { _ in }
        } catch let error as NodeUnreachable {
            throw AppError(error.reason.code, "nothing was moved: \(error.reason.message)")
        }
        if let error = SlotFailure.error(pulled.failures, withLog: false) { throw AppError(of: error) }
        try await send(.move(to: target.id), group, to: target.id, progress)
        try await relocation.finish(by: requester)
        return try await dispatcher.start(
            Outcome(volumes: volumes, node: target.id, notes: relocation.notes),
            leaving: group
        )
    }

    private func send(
        _ action: VolumeRequest.Action,
        _ group: [VolumeReport],
        to target: String,
        _ progress: @escaping VolumeProgressHandler
    ) async throws {
        if let problem = group.lazy.compactMap({ $0.problem(now: context.clock.unixSeconds) }).first {
            throw AppError(.failedPrecondition, problem)
        }
        // Send one request to each node that holds a primary. There is normally one such node, but a deploy or a network
        // partition can leave related volumes on different nodes.
        let sources = Dictionary(grouping: group) { $0.primary?.node ?? "" }.filter { $0.key != target }
        guard !sources.isEmpty else {
            throw AppError(.failedPrecondition, "\(target) has the primary of volume \(group[0].volume)")
        }
        for (source, reports) in sources.sorted(by: { $0.key < $1.key }) {
            try await dispatcher.perform(action, reports.map(\.volume), on: source, progress)
        }
    }
}
