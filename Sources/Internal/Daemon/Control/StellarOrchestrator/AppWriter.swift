import StellarCore
import StellarPlanning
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

    /// Writes the result of a user's command, in the records that its ``AppCommand/Scope`` allows.
    ///
    /// - Parameter desired: the app's new state; nil deletes the app.
    /// - Parameter basis: the version that `desired` was computed from.
    /// - Returns: the records with the command; nil if the app has changed since `basis`.
    func write(
        _ desired: DesiredApp?,
        for command: AppCommand,
        by requester: Requester,
        from provenance: Provenance? = nil,
        after basis: AppVersion?
    ) async throws -> AppRecords? {
        let name = command.app
        let (cache, records) = (context.cache.current, context.store.records(of: name))
        guard cache.versions[name] == basis else { return nil }
        let previous = cache.apps[name]
        var desired = desired
        var changes: [StoreChange]
        if var next = desired {
            if command.scope == .override, let previous, let records {
                changes = recordOverrides(in: &next, by: requester, after: previous, records)
            } else {
                next.requester = requester.name
                changes = recordState(&next, of: command, from: provenance, after: previous, records)
            }
            desired = next
        } else {
            changes =
                [Tables.apps.delete(name), Tables.confirmed.delete(name)]
                + AppHistory.removal(of: name, in: context.store)
            if let previous, let records {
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
        guard let written = try await write(changes, of: name, after: basis) else { return nil }
        log(command.summary(given: previous), of: name, by: requester.name)
        logEvents(from: previous, to: desired)
        // Return what was just written. The cache may already hold a later command that arrived during the write.
        guard command.scope != .version, desired != nil, let records else {
            return AppRecords(revision: written[0], others: [])
        }
        let replaced = Set(written.map(\.key))
        return AppRecords(
            revision: records.revision,
            others: written + records.entries.filter { !replaced.contains($0.key) }
        )
    }

    // The `record` methods complete a command's new state, and return the writes that go with it.

    private func recordOverrides(
        in next: inout DesiredApp,
        by requester: Requester,
        after previous: DesiredApp,
        _ records: AppRecords
    ) -> [StoreChange] {
        var changes = claimNewVolumes(of: &next, isCommand: true)
        for (subject, var override) in next.overrides.sorted(by: { $0.key < $1.key })
        where previous.overrides[subject] != override {
            override.author = requester.name.nonEmpty
            changes.append(Tables.overrides.put(OverrideRecord(override, in: next), at: NestedKey(next.name, subject)))
        }
        // The first replica of a service shows which image its tag names, and what that image needs.
        if next.release != previous.release || next.imagePlatforms != previous.imagePlatforms {
            next.placementVersions = placementVersions(of: next.name, replicas: next.assignment)
            changes.append(Tables.rollouts.put(next, at: records.statusKey))
        }
        return changes
    }

    /// The first of the writes is the state itself.
    private func recordState(
        _ next: inout DesiredApp,
        of command: AppCommand,
        from provenance: Provenance?,
        after previous: DesiredApp?,
        _ records: AppRecords?
    ) -> [StoreChange] {
        let name = command.app
        next.placementVersions = placementVersions(of: name, replicas: next.assignment)
        // The overrides of a deleted app can outlast its tombstone.
        let deleted =
            records?.revision.stamp ?? context.store.entries(in: Tables.overrides, under: name).map(\.stamp).max()
        next.recreatedAfter = previous == nil ? deleted : previous?.recreatedAfter
        next.confirmed = context.store.entry(name, in: Tables.confirmed).map { AppVersion.Write($0) }
        let isStricter: Bool = previous.map { next.app.restrictsAccess(beyond: $0.app) } ?? false
        next.accessRestrictedAt = isStricter ? context.clock.unixMilliseconds : previous?.accessRestrictedAt
        var related = claimNewVolumes(of: &next, isCommand: true)

        let history = AppHistory(of: name, in: context.store)
        let source: Revision.Source =
            switch command {
            case .deploy: .project(provenance)
            case .rollback(let release): .version(release.id)
            case .restore: .backup
            default: .currentVersion
            }
        related += history.inheritLineage(&next, from: previous, choosesVersion: command.settlesConflicts)
        related += history.record(
            &next,
            from: source,
            replacing: previous,
            node: context.node.id,
            time: context.clock.unixSeconds
        )
        if let previous, next.hasSucceeded {
            related += recordSecrets(of: next.release, in: &next, since: previous.rollbackTarget ?? previous.release)
        } else if let old = previous?.rollbackTarget, let kept = next.rollbackTarget, kept.id == old.id {
            // These values stay whether or not this command succeeds.
            related += recordSecrets(of: kept, in: &next, since: old)
        }
        guard command.scope == .sequel, let records else {
            let confirmation = next.rollout == nil ? [Tables.confirmed.put(next, at: name)] : []
            return [Tables.apps.put(next, at: name)] + related + confirmation
        }
        let start = AppVersion.Write(stamp: context.nextStamp(of: name), origin: context.node.id)
        return [Tables.rollouts.put(next, at: records.statusKey.continued(by: start))] + related
    }

    /// Makes an override of each secret that has another version in `later` than in `earlier`. A value becomes one when no
    /// failure can take it back any more.
    private func recordSecrets(of later: Release, in desired: inout DesiredApp, since earlier: Release) -> [StoreChange]
    {
        let (name, old) = (desired.name, earlier.app.secretVersions)
        let stamp = desired.stamp(notBefore: context.nextStamp(of: name))
        let changed = later.app.secretVersions.sorted(by: <).filter { old[$0.key] ?? $0.value != $0.value }
        return changed.map {
            let override = Override(.secret(name: $0.key, version: $0.value), stamp: stamp)
            desired.overrides[override.change.subject] = override
            return Tables.overrides.put(
                OverrideRecord(override, in: desired),
                at: NestedKey(name, override.change.subject)
            )
        }
    }

    private func log(_ command: String, of name: String, by user: String) {
        let text = user.isEmpty ? command : "\(command) by \(user)"
        context.events.add(.command, of: name, "received command: \(text)", fields: ["command": command, "user": user])
    }

    /// Writes a rollout status record: the next batch, another phase or the final state. Does nothing if the app has changed
    /// since version `basis`.
    ///
    /// - Parameter isWatched: whether a user is waiting for the rollout. An outcome shown to a user is recorded as final.
    func writeStatus(_ desired: DesiredApp, after basis: AppVersion, isWatched: Bool) async throws {
        let name = desired.name
        guard var key = context.store.records(of: name)?.statusKey else { return }
        let rank: RolloutStatusKey.Rank =
            isWatched && desired.rollout == nil ? .reported : desired.hasSucceeded ? .succeeded : .provisional
        key.rank = max(key.rank, rank)
        let previous = context.cache.current.apps[name]
        var desired = desired
        var changes = claimNewVolumes(of: &desired, isCommand: false)
        if isWatched, desired.hasSucceeded, let replaced = previous?.rollbackTarget {
            changes += recordSecrets(of: desired.release, in: &desired, since: replaced)
        }
        changes.append(Tables.rollouts.put(desired, at: key))
        if key.rank == .reported, desired.hasSucceeded, key.sequel == nil {
            changes.append(Tables.confirmed.put(desired, at: name))
        }
        if let previous, previous.rollout?.phase.failure == nil, previous.lastFailure == nil,
            let failure = desired.rollout?.phase.failure ?? desired.lastFailure,
            previous.release.id != previous.rollbackTarget?.id
        {
            changes += AppHistory(of: name, in: context.store).mark(previous.release, failure: failure.reason)
        }
        if let release = previous?.lateSuccess {
            changes += AppHistory(of: name, in: context.store).mark(release, failure: "")
        }
        guard try await write(changes, of: name, after: basis) != nil else { return }
        logEvents(from: previous, to: desired)
        if previous?.rollout != nil, desired.hasSucceeded { logSuccess(of: name) }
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
        for (service, text) in desired.rollout == nil ? desired.describeLapses(since: previous) : [] {
            context.events.add(.jobLapsed, of: "\(name).\(service)", text)
        }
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
        return changes.isEmpty ? [] : try await context.store.write(changes)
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
        let before = previous.rollout?.phase.failure ?? previous.lastFailure
        guard let failure = desired.rollout?.phase.failure ?? desired.lastFailure else { return }
        if failure.ending != before?.ending {
            let stops = failure.ending == .stopped
            events.add(
                stops ? .rolloutStopped : .rollbackStarted,
                of: name,
                (stops ? "has stopped its rollout: " : "is rolling back to the previous version: ") + failure.reason,
                fields: ["reason": failure.reason]
            )
        }
        if failure.ending == .rolledBack, previous.rollout != nil, desired.rollout == nil {
            events.add(.rollbackFinished, of: name, "was rolled back")
        }
    }
}
