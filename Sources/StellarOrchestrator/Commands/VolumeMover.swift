package import StellarCore
import StellarState
import StellarSystem

/// Moves a replica to another node together with its volumes (`sctl volumes move`).
///
///     db.0 on a ─▶ stopped ─▶ volumes copied to b ─▶ db.0 on b
///                     └──────── any failure ───────▶ db.0 on a
///
/// Each step is a placement record. If this node dies during the copy, the rescheduler sends the replica back.
package struct VolumeMover: Sendable {
    package enum Step: String, Sendable, CaseIterable {
        case pulling, stopping, starting
    }

    let context: OrchestratorContext
    /// The apps that have a move running on this node.
    let active = ActiveApps()

    /// - Parameters:
    ///   - report: called before each step.
    ///   - copy: copies the volumes from the given node to `target`.
    /// - Returns: the node that the replica was on.
    /// - Throws: ``AppError``. The replica then stays on its original node.
    package func move(
        _ id: ContainerID,
        to target: String,
        report: @escaping @Sendable (Step) async throws -> Void,
        copy: @Sendable (String) async throws -> Void
    ) async throws -> String {
        try await active.during(id.app) {
            let source = try await context.withApp(id.app) { try await stop(id, forMoveTo: target, report) }
            do {
                try await copy(source)
                try await report(.starting)
                try await context.withApp(id.app) { try await start(id, on: target, afterMoveTo: target) }
                return source
            } catch {
                let reason = AppError(of: error)
                do {
                    try await context.withApp(id.app) { try await start(id, on: source, afterMoveTo: target) }
                } catch {
                    let message = AppError(of: error).message
                    throw AppError(
                        reason.code,
                        "\(reason.message); starting it on \(source) again failed, too: \(message)"
                    )
                }
                throw AppError(reason.code, "\(reason.message); \(id) is on \(source) as before")
            }
        }
    }

    /// Checks the move, pulls the image on the target, and stops the replica.
    ///
    /// - Returns: the replica's node.
    private func stop(
        _ id: ContainerID,
        forMoveTo target: String,
        _ report: @Sendable (Step) async throws -> Void
    ) async throws -> String {
        let desired = try context.cache.current.desired(id.app)
        try desired.checkNoRollout()
        if desired.stopped[id.service] != nil {
            throw AppError(.failedPrecondition, "\(id) is stopped; first: sctl apps start \(id.app).\(id.service)")
        }
        guard let source = desired.assignment[id], let service = desired.placed.service(of: id) else {
            throw AppError.notFound("\(id)")
        }
        if let move = desired.movesUnderWay[id] {
            throw AppError(.failedPrecondition, "\(id) is on its way from \(move.from) to \(source) already")
        }
        guard source != target else { throw AppError(.alreadyExists, "\(id) is on \(target) already") }
        let nodes = await context.nodes()
        guard let view = nodes.first(where: { $0.id == target }) else {
            throw AppError(.notFound, "there is no node \(target)")
        }
        guard view.takesContainers else { throw AppError(.unavailable, view.standing) }
        guard nodes.contains(where: { $0.id == source && $0.isAvailable }) else {
            throw AppError(.unavailable, "\(source), which has its volumes, is not reachable")
        }
        var input = context.scheduler.input(for: id.app, nodes: nodes)
        input.markUnavailable { $0.id != target }
        input.homes = [:]
        guard desired.nodes(for: [id], of: service, input)[id] == target else {
            throw AppError(
                .failedPrecondition,
                "\(target) cannot run \(id): it has no room for it, or the app file does not allow it"
            )
        }
        try await report(.pulling)
        let pulled = try await context.agent(of: view).prepare([Slot(id: id, service: service)]) { _ in }
        if let error = SlotFailure.error(pulled.failures, withLog: false) { throw error }
        try await report(.stopping)
        do {
            try await update(id, on: source, .noticed, completesMove: false) { desired in
                desired.startMove(of: id, to: target, .requested, now: context.clock.unixSeconds, stopsFirst: true)
                desired.moves[id]?.driver = context.node.id
            }
        } catch {
            // The replica may have stopped even though the call failed.
            try? await start(id, on: source, afterMoveTo: target)
            throw error
        }
        return source
    }

    private func start(_ id: ContainerID, on node: String, afterMoveTo target: String) async throws {
        try await update(id, on: node, .requested, completesMove: node == target) { desired in
            guard desired.assignment[id] == target else {
                throw AppError(.aborted, "another command changed \(id) meanwhile (see: sctl why \(id))")
            }
            desired.endMove(of: id, on: node)
        }
    }

    /// Writes the replica's placement, and waits until `node` has applied it.
    private func update(
        _ id: ContainerID,
        on node: String,
        _ occasion: Occasion,
        completesMove: Bool,
        _ change: (inout DesiredApp) throws -> Void
    ) async throws {
        for _ in 0..<AppWriter.maximumAttempts {
            guard case (var next?, let basis?) = try context.cache.current.basis(id.app) else {
                throw AppError.notFound(id.app)
            }
            try change(&next)
            guard
                let records = try await context.writer.writePlacements(
                    of: next,
                    after: basis,
                    completesVolumeMove: completesMove
                )
            else { continue }
            // Unlike a deploy, a move cannot leave this to gossip: two nodes could end up writing to the data.
            guard let view = await context.nodes().first(where: { $0.id == node }), view.isAvailable else {
                throw AppError(.unavailable, "\(node) is not reachable")
            }
            let outcome = try await context.agent(of: view).apply(records, occasion) { _ in }
            try? await context.store.take(outcome.statuses)
            try context.dispatcher.checkNotSuperseded(outcome, app: id.app)
            if let error = SlotFailure.error(outcome.failures.filter { $0.id == id }, withLog: true) { throw error }
            return
        }
        throw AppError.tooManyConflicts(id.app)
    }
}
