import Logging
import StellarAgent
import StellarCore
import StellarState
import StellarStore

/// How the nodes involved share a command.
extension AppCoordinator {
    /// Makes the new desired state from the present one, the digests of new images, and the nodes. Called again where the
    /// present one changed while the nodes pulled images.
    typealias Placing = @Sendable (DesiredApp?, [String: String], PlacementInput) throws -> DesiredApp

    /// Finds out which images an app has, places it, prepares the nodes involved, writes the record, and has it applied.
    ///
    /// - Parameters:
    ///   - intent: What other nodes see of the command until the record is written.
    ///   - services: Those whose images the registry is asked for.
    ///   - startsAll: Slots at rest are started, too.
    func make(
        _ intent: DesiredApp,
        imagesOf services: [Service],
        startsAll: Bool,
        _ progress: @escaping Progress,
        placing: @escaping Placing
    ) async throws -> AppVersion {
        let (name, known) = (intent.app.name, book.current.apps[intent.app.name]?.images ?? [:])
        return try await pulls.during(name) {
            try await noticed(intent) {
                let basis = book.current.versions[name]
                let digests = try await untilSuperseded(name, after: basis) {
                    try await images(of: services, in: name, known: known, progress)
                }
                return try await make(intent, since: basis, startsAll: startsAll, progress) {
                    try placing($0, digests, $1)
                }
            }
        }
    }

    private func make(
        _ intent: DesiredApp,
        since first: AppVersion?,
        startsAll: Bool,
        _ progress: @escaping Progress,
        placing: @escaping @Sendable (DesiredApp?, PlacementInput) throws -> DesiredApp
    ) async throws -> AppVersion {
        let name = intent.app.name
        for _ in 0..<Self.maximumTries {
            let (previous, basis) = try book.current.basis(name)
            if previous == nil, let basis, basis != first { throw Self.deleted(name, by: basis) }
            if let error = supersession(of: name) { throw error }
            var (desired, plan) = try await place(name, from: previous, progress) { try placing(previous, $0) }
            desired.command = intent.command
            desired.isRestricted = intent.isRestricted
            // Another node may have deployed the app while this command pulled images.
            if let previous, !previous.app.hasSameSpecs(as: desired.app) {
                try Requester.current.checkAccess(toExisting: previous)
            } else if let previous, basis != first {
                desired.isRestricted = previous.isRestricted
            }
            if let error = await laterCreate(of: name) { throw error }
            // Also where it says what this node's newest record says already: another node may have a newer one.
            guard let newest = try await reconciler.commit(name, desired, after: basis) else { continue }
            // Its driver brings it about.
            if desired.rollout != nil, desired.rollout != previous?.rollout { return newest.version }
            let outcome = await apply(newest, plan, on: Set(plan.nodes), startsAll ? .requested : .noticed, progress)
            try check(outcome, newest)
            guard !outcome.failures.isEmpty else { return newest.version }
            let made = plan.steps.filter { $0.action == .create }
            let hasAnyRun = outcome.failures.count < made.count || outcome.failures.contains(where: \.hasRun)
            // An app of which nothing ran: its slots were undone one by one already. A daemon that stops goes on next time.
            if previous == nil, !hasAnyRun, !Task.isCancelled,
                let gone = try await reconciler.commit(name, nil, after: newest.version)
            {
                _ = await apply(gone, plan, on: Set(plan.nodes), .noticed, { _ in })
            }
            throw SlotFailure.error(outcome.failures, withLog: true) ?? AppError(.internalError, "\(name) does not run")
        }
        throw Self.outrun(name)
    }

    /// After ``maximumTries``.
    static func outrun(_ name: String) -> AppError {
        AppError(.aborted, "other commands about \(name) keep coming, on other nodes (see: sctl why \(name))")
    }

    private static func deleted(_ name: String, by version: AppVersion) -> AppError {
        AppError(.aborted, "app \(name) was deleted meanwhile, on \(version.origin)")
    }

    /// Why this node's create of an app must not write its record any more: while it pulled images, a later command was acknowledged,
    /// which the file that was given before would undo. A scale starts from what the later command made of the app.
    private func supersession(of name: String) -> AppError? {
        let book = book.current
        guard let create = createUnderWay(name), create.isOver(book), let later = book.versions[name] else {
            return nil
        }
        let command = book.apps[name].map { " (\($0.commandText))" } ?? ""
        return AppError(
            .aborted,
            "a later command\(command) changed \(name) on \(later.origin), so this one was not carried out; give it again if "
                + "it still holds"
        )
    }

    /// The same where the later command is a create that pulls images, too.
    private func laterCreate(of name: String) async -> AppError? {
        guard let create = createUnderWay(name) else { return nil }
        let others = await nodes().filter { $0.id != own.id && $0.isAvailable }.map(\.id)
        guard let later = reconciler.store.notices(of: others, book.current)[name], later.version > create.version,
            later.desired.command == Self.createCommand
        else { return nil }
        return AppError(.aborted, "a later create of \(name) on \(later.node) replaced this one")
    }

    /// This node's create of an app, once it has taken long enough for others to know of it.
    private func createUnderWay(_ name: String) -> PendingCommand? {
        let key = NodeStatusKeys.commandKey(own.id, name)
        let notice = reconciler.store.value(key.bucket, key.key).flatMap { PendingCommand($0) }
        return notice?.desired.command == Self.createCommand ? notice : nil
    }

    /// Runs a part of a command that changes nothing yet. It ends when a later command is acknowledged, on any node.
    func untilSuperseded<Result: Sendable>(
        _ name: String,
        after basis: AppVersion?,
        _ body: @escaping @Sendable () async throws -> Result
    ) async throws -> Result {
        let (book, changes) = (book, book.changes())
        return try await pulls.run(name, isEndedAs: "app \(name) was deleted meanwhile") {
            try await withThrowingTaskGroup(of: Result?.self) { group in
                group.addTask { try await body() }
                group.addTask {
                    for await names in changes where names.contains(name) {
                        guard let version = book.current.versions[name], version.command != basis?.command else {
                            continue
                        }
                        if book.current.apps[name] == nil { throw Self.deleted(name, by: version) }
                        if let error = supersession(of: name) { throw error }
                    }
                    return nil
                }
                defer { group.cancelAll() }
                while let result = try await group.next() {
                    if let result { return result }
                }
                throw CancellationError()
            }
        }
    }

    /// Each fails because another node's command came between: by then people have to talk to each other.
    static let maximumTries = 16

    /// Has a record applied by the nodes involved that are available, and reports what waits for the others.
    func apply(
        _ record: AppRecord,
        _ plan: AppPlan,
        on involved: Set<String>,
        _ occasion: Occasion,
        _ progress: @escaping Progress
    ) async -> AppOutcome {
        let shares = Dictionary(involved.map { ($0, plan.slots(on: $0)) }, uniquingKeysWith: { first, _ in first })
        let removed = Set(plan.steps.filter { $0.action == .remove }.map { [$0.node, $0.slot.id.description] })
        return await share(shares, progress) { _, node, progress in
            try await node.apply(record, occasion, progress)
        } unreachable: { id, node in
            let isRemoval = removed.contains([node.id, id.description])
            return SlotProgress(
                id: id,
                node: node.id,
                state: isRemoval ? .deleting : .waiting,
                message: isRemoval
                    ? "\(node.id) removes it when it is reachable again: \(node.standing)" : node.whatWaits
            )
        }
    }

    /// Has each node do its share, all at once. An unreachable node holds nothing up.
    ///
    /// - Parameters:
    ///   - body: What one node does of its slots.
    ///   - unreachable: What is reported of a slot whose node does not do its share now.
    func share(
        _ shares: [String: [ContainerID]],
        _ progress: @escaping Progress,
        _ body: @escaping @Sendable ([ContainerID], any AppNode, @escaping Progress) async throws -> AppOutcome,
        unreachable: @escaping @Sendable (ContainerID, NodeView) -> SlotProgress
    ) async -> AppOutcome {
        // A command that involves only this node needs no view of the others.
        let isLocal = !shares.keys.contains { $0 != own.id }
        let all = isLocal ? [NodeView.own(own)] : await nodes()
        let views = Dictionary(all.map { ($0.id, $0) }, uniquingKeysWith: { first, _ in first })
        return await withTaskGroup(of: AppOutcome.self) { group in
            for (name, ids) in shares.sorted(by: { $0.key < $1.key }) {
                let view = views[name] ?? NodeView.unknown(name)
                group.addTask { await share(ids, of: view, progress, body, unreachable: unreachable) }
            }
            return await group.reduce(into: AppOutcome()) { $0.add($1) }
        }
    }

    private func share(
        _ ids: [ContainerID],
        of node: NodeView,
        _ progress: @escaping Progress,
        _ body: @Sendable ([ContainerID], any AppNode, @escaping Progress) async throws -> AppOutcome,
        unreachable: @Sendable (ContainerID, NodeView) -> SlotProgress
    ) async -> AppOutcome {
        var view = node
        if view.isAvailable {
            do {
                let outcome = try await body(ids, self.node(view)) { progress($0.at(node.id)) }
                // These facts are needed now; without this they would arrive with the next exchange.
                try? await reconciler.store.take(outcome.facts)
                return outcome
            } catch let error as NodeUnreachable {
                view = view.unanswered(error.reason.message)
            } catch {
                // The call itself did not fail, so there is no node to wait for.
                return AppOutcome(failures: ids.map { SlotFailure($0, error) })
            }
        }
        for id in ids { progress(unreachable(id, view)) }
        return AppOutcome()
    }

    /// - Throws: Aborted where another command about the app came after this one.
    func check(_ outcome: AppOutcome, _ record: AppRecord) throws {
        guard let newer = outcome.superseded, newer.command != record.version.command else { return }
        throw AppError(
            .aborted,
            "another command about \(record.app) came after this one, on \(newer.origin) at "
                + "\(WallClock.rfc3339(newer.time)); its outcome holds, whole (see: sctl why \(record.app))"
        )
    }
}

extension AppOutcome {
    fileprivate mutating func add(_ other: AppOutcome) {
        failures += other.failures
        superseded = [superseded, other.superseded].compactMap { $0 }.max()
    }
}

extension SlotProgress {
    /// The same line, with this node where it names none.
    func at(_ node: String) -> SlotProgress {
        guard self.node.isEmpty else { return self }
        var progress = self
        progress.node = node
        return progress
    }
}
