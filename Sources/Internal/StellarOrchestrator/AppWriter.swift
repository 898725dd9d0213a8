import StellarCore
import StellarState
import StellarStore
import StellarSystem

/// Writes an app's desired state to the store, with one method for each kind of record in ``AppRecords``.
///
/// A write is durable when it returns. Each method takes `basis`, the app version that the new state was computed from. If
/// the app has changed since that version, nothing is written, and methods with a result return nil.
struct AppWriter {
    /// Maximum number of attempts after write conflicts.
    static let maximumAttempts = 16

    let context: OrchestratorContext

    /// Writes the result of a user's command as the app's new revision, and the choices that it makes.
    ///
    /// A command that does not name the whole app writes an amendment instead, unless it is known to be up to date.
    ///
    /// - Parameter desired: the app's new state; nil deletes the app.
    /// - Parameter basis: the version that `desired` was computed from.
    /// - Returns: the written revision; nil if the app has changed since `basis`.
    func write(
        _ desired: DesiredApp?,
        for command: AppCommand,
        from commit: GitCommit? = nil,
        after basis: AppVersion?
    ) async throws -> AppRecords? {
        let name = command.app
        let allowsChoices = FeatureLevel.hasLevelOne(among: await context.members())
        var amends = allowsChoices && command.scope != .app && desired != nil
        if amends { amends = await !context.witnesses.confirmUpToDate(name) }
        let (cache, records) = (context.cache.current, context.store.records(of: name))
        guard cache.versions[name] == basis else { return nil }
        let previous = cache.apps[name]
        let amendment = amends ? records.flatMap { amendmentKey(for: command, after: $0, previous: previous) } : nil
        var desired = desired
        var changes: [StoreChange]
        if var next = desired {
            var related =
                recordPlacement(in: &next) + recordHistory(of: command, from: commit, in: &next, after: previous)
            next.recreatedAfter = previous == nil ? records?.revision.stamp : previous?.recreatedAfter
            next.choices = previous?.choices ?? storedChoices(of: name)
            if allowsChoices, let previous { related += try recordChoices(of: command, in: &next, after: previous) }
            next.confirmed = context.store.entry(name, in: Tables.confirmed).map { AppVersion.Write($0) }
            let state = amendment.map { Tables.amendments.put(next, at: $0) } ?? Tables.apps.put(next, at: name)
            changes = [state] + related
            desired = next
        } else {
            changes = [Tables.apps.delete(name)] + AppHistory.removal(of: name, in: context.store)
            if allowsChoices, let previous, let records {
                changes += AppRemoval.record(previous, at: records.revision.stamp, in: context.store)
            }
        }
        if desired == nil, let previous, !previous.volumes.claims.isEmpty {
            changes.append(Tables.imageUpdates.put(ImageUpdates(removing: previous), at: name))
        }
        let remembered = context.store.get(name, from: Tables.hostPaths) ?? []
        if let uses = previous?.hostPathUses(after: remembered), uses != remembered {
            changes.append(Tables.hostPaths.put(uses, at: name))
        }
        if desired?.rollout == nil, amendment?.decidesVersion != false {
            changes.append(Tables.confirmed.put(desired, at: name))
        }
        guard let written = try await write(changes, of: name, after: basis) else { return nil }
        logCommand(of: name, leadingTo: desired)
        logEvents(from: previous, to: desired)
        // Return the revision just written. The cache may already hold a later command that arrived during the write.
        guard amendment != nil, let records else { return AppRecords(revision: written[0], others: []) }
        return AppRecords(revision: records.revision, others: [written[0]])
    }

    /// Applies a command that needs no new images to the app's current state, and writes the result. Retries after a conflict.
    func commit(
        _ command: AppCommand
    ) async throws -> (previous: DesiredApp?, desired: DesiredApp?, records: AppRecords) {
        let name = command.app
        for _ in 0..<Self.maximumAttempts {
            let placement =
                if case .delete = command { PlacementInput(nodes: []) } else {
                    await context.scheduler.input(for: name)
                }
            try CommandChecks(context: context).checkAccess(for: command)
            let cache = context.cache.current
            let inputs = AppCommand.Inputs(
                digests: [:],
                placement: placement,
                now: context.clock.unixSeconds,
                isRestricted: false
            )
            let desired = try command.apply(to: cache.apps[name], with: inputs)
            // `cache.basis` throws if the app's records cannot be decoded. Bypass it for a delete, so that a corrupt app can
            // be removed.
            let basis = try desired == nil ? cache.versions[name] : cache.basis(name).version
            if let records = try await write(desired, for: command, after: basis) {
                return (cache.apps[name], desired, records)
            }
        }
        throw AppError.tooManyConflicts(name)
    }

    /// Returns nil if the app does not exist.
    private func amendmentKey(
        for command: AppCommand,
        after records: AppRecords,
        previous: DesiredApp?
    ) -> AmendmentKey? {
        guard let previous else { return nil }
        return AmendmentKey(
            after: records,
            scope: command.scope,
            hasRollout: previous.rollout != nil,
            node: context.node.id,
            stamp: records.nextStamp(at: context.clock.unixMilliseconds)
        )
    }

    // The `record` methods complete a command's new state, and return the writes that go with it.

    private func recordPlacement(in next: inout DesiredApp) -> [StoreChange] {
        next.placementVersions = placementVersions(of: next.app.name, replicas: next.assignment)
        return claimNewVolumes(of: &next, isCommand: true)
    }

    private func recordHistory(
        of command: AppCommand,
        from commit: GitCommit?,
        in next: inout DesiredApp,
        after previous: DesiredApp?
    ) -> [StoreChange] {
        next.requester = Requester.current.name
        let history = AppHistory(of: command.app, in: context.store)
        let choosesVersion = command.scope == .app || command.isRollback
        let marks = history.inheritLineage(&next, from: previous, choosesVersion: choosesVersion)
        let source: Revision.Source =
            switch command {
            case .deploy: .project(commit)
            case .rollback(_, _, let number): .version(number)
            case .restore, .rollout: .earlierState
            default: .currentVersion
            }
        return marks
            + history.record(
                &next,
                from: source,
                replacing: previous,
                node: context.node.id,
                time: context.clock.unixSeconds
            )
    }

    private func recordChoices(
        of command: AppCommand,
        in next: inout DesiredApp,
        after previous: DesiredApp
    ) throws -> [StoreChange] {
        let secrets = next.hasSucceeded ? next.app.secretChanges(since: previous.rollbackTarget.app) : []
        return record(try command.choices(in: previous) + secrets, in: &next)
    }

    private func logCommand(of name: String, leadingTo desired: DesiredApp?) {
        let command = desired?.commandText ?? "delete"
        context.events.add(
            .command,
            of: name,
            "received command: \(command)",
            fields: ["command": desired?.command ?? command, "user": Requester.current.name]
        )
    }

    /// The choices that are left over from a deleted app, which a new app of that name must ignore.
    private func storedChoices(of name: String) -> [String: StoreStamp] {
        context.store.rows(in: Tables.choices, under: name).reduce(into: [:]) { $0[$1.key.child] = $1.value.stamp }
    }

    /// Notes that `desired` includes these choices, and returns their store writes.
    private func record(_ changes: [AppChoice.Change], in desired: inout DesiredApp) -> [StoreChange] {
        let name = desired.app.name
        guard !changes.isEmpty,
            let stamp = context.store.records(of: name)?.nextStamp(at: context.clock.unixMilliseconds)
        else { return [] }
        desired.choices = changes.reduce(into: desired.choices ?? [:]) { $0[$1.subject] = stamp }
        return changes.map {
            Tables.choices.put(AppChoice($0, in: desired, stamp: stamp), at: NestedKey(name, $0.subject))
        }
    }

    /// Writes a rollout status record: the next batch, a pause, a rollback or the final state. Does nothing if the app has
    /// changed since version `basis`.
    ///
    /// - Parameter isWatched: whether a user is waiting for the rollout. An outcome shown to a user is recorded as final.
    func writeStatus(_ desired: DesiredApp, after basis: AppVersion, isWatched: Bool) async throws {
        let name = desired.app.name
        var rank: RolloutStatusKey.Rank = desired.hasSucceeded ? .succeeded : .provisional
        if isWatched, desired.rollout?.state != .running { rank = .reported }
        let key = RolloutStatusKey(app: name, command: basis.command, rank: rank)
        let succeeded = rank == .reported && desired.hasSucceeded ? context.store.records(of: name) : nil
        let secrets = await secretChoices(of: desired, succeeding: succeeded)
        let previous = context.cache.current.apps[name]
        var desired = desired
        var changes = claimNewVolumes(of: &desired, isCommand: false) + record(secrets, in: &desired)
        changes.append(Tables.rollouts.put(desired, at: key))
        if let succeeded, succeeded.amendment?.decidesVersion != false {
            changes.append(Tables.confirmed.put(desired, at: name))
        }
        if let previous, previous.rollbackReason.isEmpty != desired.rollbackReason.isEmpty {
            // A rollback begins, or is undone.
            let deploy = previous.rollbackReason.isEmpty ? previous : desired
            changes += AppHistory(of: name, in: context.store).mark(deploy, failure: desired.rollbackReason)
        } else if let rollout = desired.rollout, rollout.isFirstDeploy, !rollout.reason.isEmpty {
            changes += AppHistory(of: name, in: context.store).mark(desired, failure: rollout.reason)
        }
        guard try await write(changes, of: name, after: basis) != nil else { return }
        logEvents(from: previous, to: desired)
        if previous?.rollout != nil, desired.rollout == nil, desired.rollbackReason.isEmpty { logSuccess(of: name) }
    }

    /// The choices of the secrets that a rollout has changed.
    ///
    /// - Parameter records: the rollout's records; nil unless it has just succeeded.
    private func secretChoices(of desired: DesiredApp, succeeding records: AppRecords?) async -> [AppChoice.Change] {
        guard let records, desired.rollbackReason.isEmpty, !desired.app.secretVersions.isEmpty,
            let changes = records.replacedSpec.map(desired.app.secretChanges), !changes.isEmpty,
            FeatureLevel.hasLevelOne(among: await context.members())
        else { return [] }
        return changes
    }

    /// Logs that a rollout, or a deploy that needed none, has succeeded.
    func logSuccess(of name: String) {
        context.events.add(.rolloutSucceeded, of: name, "finished updating all replicas")
    }

    /// Writes a placement record for each replica whose node or move in `desired` differs from the app's current state.
    ///
    /// - Returns: the app's updated records; nil if the app was deleted or has changed since version `basis`.
    func writePlacements(of desired: DesiredApp, after basis: AppVersion) async throws -> AppRecords? {
        let name = desired.app.name
        guard let previous = context.cache.current.apps[name] else { return nil }
        var desired = desired
        let claims = claimNewVolumes(of: &desired, isCommand: false)
        let ids = Set((previous.assignment.entries + desired.assignment.entries).map(\.slot)).filter {
            previous.assignment[$0] != desired.assignment[$0] || previous.moves[$0] != desired.moves[$0]
        }
        let changes = ids.sorted().map {
            Tables.placements.put(ReplicaPlacement(of: $0, in: desired, command: basis.command), at: $0)
        }
        guard try await write(claims + changes, of: name, after: basis) != nil else { return nil }
        logEvents(from: previous, to: desired)
        return context.store.records(of: name)
    }

    /// Adds claims to `desired` for the volumes that its replicas need and that do not exist yet, and returns the store
    /// writes.
    ///
    /// - Parameter isCommand: true for a user's command, which may also recreate deleted volumes.
    private func claimNewVolumes(of desired: inout DesiredApp, isCommand: Bool) -> [StoreChange] {
        desired.volumes.add(context.cache.volumeCatalog(of: desired.app.name).claims)
        return desired.claimNewVolumes(includingDeleted: isCommand) { context.store.get($0, from: Tables.volumeDisks) }
            .map(\.write)
    }

    /// The latest placement record of each replica, including records left over from a deleted app of the same name. A new
    /// revision stores these versions, so that the older records cannot override the revision's own placement.
    private func placementVersions(of name: String, replicas: Assignment) -> [ContainerID: AppVersion.Write] {
        var versions = (context.cache.current.apps[name]?.placementVersions ?? [:]).filter { replicas[$0.key] != nil }
        for entry in context.store.entries(in: Tables.placements, prefix: name + ".") {
            guard let replica = Tables.placements.key(of: entry) else { continue }
            versions[replica] = max(versions[replica] ?? AppVersion.Write(entry), AppVersion.Write(entry))
        }
        return versions
    }

    private func write(
        _ changes: [StoreChange],
        of name: String,
        after basis: AppVersion?
    ) async throws -> [StoreEntry]? {
        defer { context.cache.refresh(name) }
        guard context.store.records(of: name)?.version == basis else { return nil }
        return try await context.store.write(changes)
    }

    /// Logs the replica moves and rollout state changes between `previous` and `desired`, for `sctl events`.
    private func logEvents(from previous: DesiredApp?, to desired: DesiredApp?) {
        guard let previous, let desired else { return }
        let (events, name) = (context.events, desired.app.name)
        for (id, node) in desired.assignment.entries {
            guard let from = previous.assignment[id], from != node else { continue }
            let reason =
                switch desired.moves[id]?.reason {
                case .lost: " because \(from) failed"
                case .drained: " because \(from) is being drained"
                case .rebalanced: " to rebalance the cluster"
                case nil: ""
                }
            events.add(
                .replicaMoved,
                of: "\(id)",
                "is moving from \(from) to \(node)\(reason)",
                fields: ["from": from, "to": node]
            )
        }
        guard let before = previous.rollout, before != desired.rollout else { return }
        let startsRollback = desired.rollbackReason != previous.rollbackReason && !desired.rollbackReason.isEmpty
        if startsRollback {
            events.add(
                .rollbackStarted,
                of: name,
                "is rolling back to the previous version: \(desired.rollbackReason)",
                fields: ["reason": desired.rollbackReason]
            )
        }
        if desired.rollout == nil, !desired.rollbackReason.isEmpty {
            events.add(.rollbackFinished, of: name, "was rolled back")
        } else if !startsRollback, let rollout = desired.rollout, rollout.state != before.state {
            events.add(
                rollout.state == .paused ? .rolloutPaused : .rolloutResumed,
                of: name,
                "rollout is \(rollout.state.rawValue)\(rollout.reason.isEmpty ? "" : ": \(rollout.reason)")",
                fields: ["reason": rollout.reason]
            )
        }
    }
}

extension App {
    /// A choice for each secret that has another version than in `earlier`.
    fileprivate func secretChanges(since earlier: App) -> [AppChoice.Change] {
        let old = earlier.secretVersions
        return secretVersions.sorted(by: <).filter { old[$0.key] ?? $0.value != $0.value }.map {
            .secret(name: $0.key, version: $0.value)
        }
    }
}
