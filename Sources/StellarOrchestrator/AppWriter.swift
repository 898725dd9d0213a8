import StellarCore
import StellarState
import StellarStore

/// Writes desired state, with one method for each of the ``AppRecords``.
///
/// A write is durable when it returns. It takes the version that the new state was computed from, and returns nil without
/// writing if this node has received another change since.
struct AppWriter {
    /// Maximum number of attempts after write conflicts.
    static let maximumAttempts = 16

    let context: OrchestratorContext

    /// Writes the result of a user's command.
    ///
    /// - Parameter desired: nil deletes the app.
    func writeRevision(of name: String, _ desired: DesiredApp?, after basis: AppVersion?) async throws -> AppRecords? {
        let previous = context.cache.current.apps[name]
        var desired = desired
        desired?.requester = Requester.current.name
        let versions = placementVersions(of: name, replicas: desired?.assignment ?? Assignment())
        desired?.placementVersions = versions
        desired?.confirmed = context.store.entry(name, in: Tables.confirmed).map { AppVersion.Write($0) }
        let history = AppHistory.changes(to: name, from: previous, to: desired, in: context.store)
        var changes = [Tables.apps.put(desired, at: name)] + history
        if desired?.rollout == nil { changes.append(Tables.confirmed.put(desired, at: name)) }
        guard let written = try await write(changes, of: name, after: basis) else { return nil }
        context.events.add(name, desired?.commandText ?? "delete")
        logEvents(from: previous, to: desired)
        // Not the cache's version: a later command may have arrived during the write.
        return AppRecords(revision: written[0], others: [])
    }

    /// Writes the next step of a rollout.
    ///
    /// - Parameter isWatched: whether a user is waiting for the outcome, which then becomes final.
    func writeStatus(_ desired: DesiredApp, after basis: AppVersion, isWatched: Bool) async throws {
        let name = desired.app.name
        let previous = context.cache.current.apps[name]
        var rank: RolloutStatusKey.Rank = desired.hasSucceeded ? .succeeded : .provisional
        if isWatched, desired.rollout?.state != .running { rank = .reported }
        let key = RolloutStatusKey(app: name, command: basis.command, rank: rank)
        var changes = [Tables.rollouts.put(desired, at: key)]
        if rank == .reported, desired.hasSucceeded { changes.append(Tables.confirmed.put(desired, at: name)) }
        if let previous, previous.rollbackReason.isEmpty, !desired.rollbackReason.isEmpty {
            changes += AppHistory.mark(previous, failure: desired.rollbackReason, in: context.store)
        }
        if try await write(changes, of: name, after: basis) != nil { logEvents(from: previous, to: desired) }
    }

    /// Writes a placement record for each replica whose node or move differs from the current state.
    ///
    /// - Parameter completesVolumeMove: starts a new generation, which no concurrent write can override.
    func writePlacements(
        of desired: DesiredApp,
        after basis: AppVersion,
        completesVolumeMove: Bool = false
    ) async throws -> AppRecords? {
        let name = desired.app.name
        guard let previous = context.cache.current.apps[name] else { return nil }
        let ids = Set((previous.assignment.entries + desired.assignment.entries).map(\.slot)).filter {
            previous.assignment[$0] != desired.assignment[$0] || previous.moves[$0] != desired.moves[$0]
        }
        let changes = ids.sorted().map { id in
            let generation = (previous.placementVersions[id]?.generation ?? 0) &+ (completesVolumeMove ? 1 : 0)
            let placement = ReplicaPlacement(of: id, in: desired, command: basis.command)
            return Tables.placements.put(placement, at: PlacementKey(replica: id, generation: generation))
        }
        guard try await write(changes, of: name, after: basis) != nil else { return nil }
        logEvents(from: previous, to: desired)
        return context.store.records(of: name)
    }

    /// The placement records that a new revision takes into account, including those left over from a deleted app.
    private func placementVersions(of name: String, replicas: Assignment) -> [ContainerID: PlacementVersion] {
        var versions = (context.cache.current.apps[name]?.placementVersions ?? [:]).filter { replicas[$0.key] != nil }
        for entry in context.store.entries(in: Tables.placements, prefix: name + ".") {
            guard let key = Tables.placements.key(of: entry) else { continue }
            let version = PlacementVersion(generation: key.generation, write: AppVersion.Write(entry))
            versions[key.replica] = max(versions[key.replica] ?? version, version)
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

    /// Adds moves and changes of the rollout to `sctl events`.
    private func logEvents(from previous: DesiredApp?, to desired: DesiredApp?) {
        guard let previous, let desired else { return }
        let (events, name) = (context.events, desired.app.name)
        for (id, node) in desired.assignment.entries {
            guard let from = previous.assignment[id], from != node else { continue }
            let reason =
                switch desired.moves[id]?.reason {
                case .lost: ", as \(from) is lost"
                case .drained: ", as \(from) is to be emptied"
                case .rebalanced: ", as \(from) has more to do"
                case .requested: ", with its volumes"
                case nil: ""
                }
            events.add("\(id)", "goes from \(from) to \(node)\(reason)")
        }
        guard let before = previous.rollout, before != desired.rollout else { return }
        if desired.rollbackReason != previous.rollbackReason, !desired.rollbackReason.isEmpty {
            events.add(name, "goes back to the version before: \(desired.rollbackReason)")
        } else if desired.rollout == nil {
            events.add(name, desired.rollbackReason.isEmpty ? "all replicas have the new version" : "was rolled back")
        } else if let rollout = desired.rollout, rollout.state != before.state {
            events.add(
                name,
                "the rollout is \(rollout.state.rawValue)\(rollout.reason.isEmpty ? "" : ": \(rollout.reason)")"
            )
        }
    }
}
