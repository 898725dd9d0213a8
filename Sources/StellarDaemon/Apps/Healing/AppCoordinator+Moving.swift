import StellarAgent
import StellarCore
import StellarState
import StellarStore
import StellarSystem

/// Moves a replica to another node because a person says so, with its data.
///
///     db.0 on a ─▶ stopped, a has the data ─▶ copied to b ─▶ db.0 on b
///                        └──────── anything fails ────────▶ db.0 on a
///
/// The record of the app says at each moment where the replica is. If this node dies meanwhile, the caretaker sends the replica back.
extension AppCoordinator {
    enum MoveStep: String, Sendable, CaseIterable {
        case pulling, stopping, starting
    }

    /// - Parameters:
    ///   - report: what happens next.
    ///   - copy: copies its data from this node to the new one.
    /// - Returns: the node that it was on.
    /// - Throws: ``AppError``. The replica is where it was then.
    func move(
        _ id: ContainerID,
        to target: String,
        report: @escaping @Sendable (MoveStep) async throws -> Void,
        copy: @Sendable (String) async throws -> Void
    ) async throws -> String {
        try await moving.during(id.app) {
            let from = try await command(id.app) { try await stop(id, toMoveTo: target, report) }
            do {
                try await copy(from)
                try await report(.starting)
                try await command(id.app) { try await start(id, on: target, sentTo: target) }
                return from
            } catch {
                let reason = AppError(of: error)
                do {
                    try await command(id.app) { try await start(id, on: from, sentTo: target) }
                } catch {
                    throw AppError(
                        reason.code,
                        "\(reason.message); starting it on \(from) again failed, too: \(AppError(of: error).message)"
                    )
                }
                throw AppError(reason.code, "\(reason.message); \(id) is on \(from) as before")
            }
        }
    }

    /// Stops the replica. Its new node has the image before that.
    private func stop(
        _ id: ContainerID,
        toMoveTo target: String,
        _ report: @Sendable (MoveStep) async throws -> Void
    ) async throws -> String {
        let desired = try book.current.desired(id.app)
        try Self.checkNoRollout(of: desired)
        if desired.stopped[id.service] != nil {
            throw AppError(.failedPrecondition, "\(id) is stopped; first: sctl apps start \(id.app).\(id.service)")
        }
        guard let from = desired.assignment[id], let service = desired.placed.service(of: id) else {
            throw AppError.notFound("\(id)")
        }
        if let move = desired.movesUnderWay[id] {
            throw AppError(.failedPrecondition, "\(id) is on its way from \(move.from) to \(from) already")
        }
        guard from != target else { throw AppError(.alreadyExists, "\(id) is on \(target) already") }
        let all = await nodes()
        guard let view = all.first(where: { $0.id == target }) else {
            throw AppError(.notFound, "there is no node \(target)")
        }
        guard view.takesContainers else { throw AppError(.unavailable, view.standing) }
        guard all.contains(where: { $0.id == from && $0.isAvailable }) else {
            throw AppError(.unavailable, "\(from), which has its volumes, is not reachable")
        }
        var input = await input(all, excluding: [], app: id.app)
        // Nothing else may take it: neither another node, nor the one that has its data.
        input.unavailable += input.nodes.filter { $0.id != target }
        input.nodes.removeAll { $0.id != target }
        input.homes = [:]
        guard desired.nodes(for: [id], of: service, input)[id] == target else {
            throw AppError(
                .failedPrecondition,
                "\(target) cannot run \(id): it has no room for it, or the app file does not allow it"
            )
        }
        try await report(.pulling)
        let prepared = try await node(view).prepare([Slot(id: id, service: service)], { _ in })
        if let error = SlotFailure.error(prepared.failures, withLog: false) { throw error }
        try await report(.stopping)
        do {
            try await change(id, .noticed, on: from) { desired in
                desired.start(id, to: target, .requested, reconciler.clock.unixSeconds, stopsFirst: true)
                desired.moves[id]?.driver = own.id
            }
        } catch {
            // It may have stopped, and would stay so until another node notices.
            try? await start(id, on: from, sentTo: target)
            throw error
        }
        return from
    }

    /// - Parameter target: where this move sent the replica.
    private func start(_ id: ContainerID, on node: String, sentTo target: String) async throws {
        try await change(id, .requested, on: node) { desired in
            guard desired.assignment[id] == target else {
                throw AppError(.aborted, "another command changed \(id) meanwhile (see: sctl why \(id))")
            }
            (desired.assignment[id], desired.moves[id]) = (node, nil)
        }
    }

    /// Writes a turn of the app's record, and has a node apply it.
    private func change(
        _ id: ContainerID,
        _ occasion: Occasion,
        on node: String,
        _ body: (inout DesiredApp) throws -> Void
    ) async throws {
        for _ in 0..<Self.maximumTries {
            let (previous, basis) = try book.current.basis(id.app)
            guard var next = previous, let version = basis else { throw AppError.notFound(id.app) }
            try body(&next)
            guard let record = try await reconciler.commit(turn: next, after: version) else {
                book.refresh(id.app)
                continue
            }
            // Nothing may go on while the node does not know of it: two would have the data.
            guard let view = await nodes().first(where: { $0.id == node }), view.isAvailable else {
                throw AppError(.unavailable, "\(node) is not reachable")
            }
            let outcome = try await self.node(view).apply(record, occasion, { _ in })
            try? await reconciler.store.take(outcome.facts)
            try check(outcome, record)
            if let error = SlotFailure.error(outcome.failures.filter { $0.id == id }, withLog: true) { throw error }
            return
        }
        throw Self.outrun(id.app)
    }
}
