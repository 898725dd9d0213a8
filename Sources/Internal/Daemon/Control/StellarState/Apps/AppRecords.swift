import StellarCore
package import StellarPlanning
package import StellarStore

/// The store entries that hold one app's desired state, and the rules that merge them into a ``DesiredApp``.
///
/// | record | written by | when two versions meet |
/// |---|---|---|
/// | revision | deploys, rollbacks, restores and deletions | the later command wins |
/// | override | see ``OverrideRecord`` | the later write wins, for that service or secret only |
/// | rollout status | the rollout's driver | see ``RolloutStatusKey`` |
/// | confirmed state | commands that succeed | the later write wins; it replaces a rollback that did not know about it |
/// | placement | the rescheduler | the later write wins, for that replica only |
/// | volume claim | see ``VolumeClaim`` | see ``VolumeCatalog``; a replica runs where its volumes are |
///
/// Entries arrive one by one and in any order. So a revision and a rollout status each contain a complete, valid placement,
/// and a placement record only amends it.
package struct AppRecords: Sendable, Hashable {
    /// The most overrides, placement records and volume claims to send in one call to another node, so that the request stays within
    /// the size limits that `RequestCheck` enforces.
    private static let maximumSmallRecordsPerCall = 1000
    /// Larger than the default, because these values share their bytes with the store.
    fileprivate static let collected = DecodingCache<AppRecords?>(bytes: 256 << 10)
    private static let decoded = DecodingCache<DesiredApp>()

    /// The store entry with the app's current revision, or a tombstone if the app was deleted.
    package private(set) var revision: StoreEntry
    private var overrides: [StoreEntry] = []
    /// The rollout status of that revision that takes precedence.
    package private(set) var status: StoreEntry?
    /// The last status of an earlier revision that has succeeded while no user was waiting. The revision may not know of it.
    private var earlierSuccess: StoreEntry?
    /// The app's state after the most recent command that was reported to a user as successful.
    private var confirmed: StoreEntry?
    private var placements: [ContainerID: StoreEntry] = [:]
    /// The current (not superseded) claims of the app's volumes. Claims remain after the app is deleted.
    private var claims: [StoreEntry] = []

    /// Collects the records that belong to `revision`. If `others` has several versions of a record, the type's merge rules
    /// pick one. Entries of other apps, commands or tables are ignored.
    ///
    /// - Returns: nil if `revision` is not an entry of the revisions table.
    package init?(revision: StoreEntry, others: some Collection<StoreEntry>) {
        guard Tables.apps.key(of: revision) != nil else { return nil }
        self.revision = revision
        let rows = others.compactMap(Tables.volumeClaims.row).filter { $0.value.volume.app == revision.key.key }
        let current = Set(VolumeCatalog(rows.map(\.value)).claims)
        claims = rows.filter { current.contains($0.value) }.map(\.entry)
            .sorted { ($0.key, AppVersion.Write($0)) < ($1.key, AppVersion.Write($1)) }
        guard revision.value != nil else { return }
        var statuses: [(key: RolloutStatusKey, entry: StoreEntry)] = []
        for entry in others where entry.value != nil {
            let write = AppVersion.Write(entry)
            if let key = Tables.rollouts.key(of: entry), key.app == app {
                statuses.append((key, entry))
            } else if Tables.overrides.key(of: entry)?.parent == app {
                overrides.append(entry)
            } else if Tables.confirmed.key(of: entry) == app {
                if confirmed.map({ AppVersion.Write($0) < write }) ?? true { confirmed = entry }
            } else if let replica = Tables.placements.key(of: entry), replica.app == app {
                guard placements[replica].map({ AppVersion.Write($0) < write }) ?? true else { continue }
                placements[replica] = entry
            }
        }
        statuses.sort { ($0.key, AppVersion.Write($0.entry)) < ($1.key, AppVersion.Write($1.entry)) }
        let command: AppVersion.Write = AppVersion.Write(revision)
        status = statuses.last { $0.key.revision == command }?.entry
        earlierSuccess =
            statuses.last { $0.key.revision < command && $0.key.rank == .succeeded && $0.key.sequel == nil }?.entry
        overrides.sort { AppVersion.Write($0) < AppVersion.Write($1) }
    }

    package var app: String { revision.key.key }

    /// The key of ``status``, or the one that the revision's first status would have.
    package var statusKey: RolloutStatusKey {
        status.flatMap(Tables.rollouts.key)
            ?? RolloutStatusKey(app: app, revision: AppVersion.Write(revision), rank: .provisional)
    }

    /// Whether a newer confirmed state can replace a rollback.
    private var isCorrectable: Bool { status != nil && statusKey.sequel == nil }

    /// A time that is later than all of these records, even if the clock is behind.
    package func nextStamp(at unixMilliseconds: Int64) -> StoreStamp {
        let latest = entries.map(\.stamp).reduce(statusKey.command.stamp, max)
        let now = StoreStamp(milliseconds: UInt64(clamping: unixMilliseconds), epoch: latest.epoch)
        return max(now, StoreStamp(rawValue: latest.rawValue &+ 1))
    }

    /// The store entries to send to another node, with the revision first. Only the newest placement records and volume
    /// claims are included; older ones reach the node through normal store replication.
    package var entries: [StoreEntry] {
        let newest = (claims + overrides + placements.values).sorted { AppVersion.Write($0) > AppVersion.Write($1) }
        let states: [StoreEntry?] = [revision, status, confirmed, earlierSuccess]
        return states.compactMap { $0 } + newest.prefix(Self.maximumSmallRecordsPerCall)
    }

    package var version: AppVersion {
        var others = claims + overrides + placements.values
        if isCorrectable, let confirmed { others.append(confirmed) }
        if let earlierSuccess { others.append(earlierSuccess) }
        return AppVersion(
            command: statusKey.command,
            status: status.map { AppVersion.Write($0) },
            placements: others.reduce(0) { sum, entry in
                // Two nodes can write the same key with the same stamp.
                var hash = StoreHash()
                hash.add(entry.stamp.rawValue)
                hash.add(entry.origin)
                return sum &+ hash.value
            }
        )
    }

    /// Whether a status of an earlier revision must stay, because the deploy that is in progress may start from it.
    package func needs(_ status: StoreEntry) -> Bool {
        status == earlierSuccess && (try? merged())?.hasReplacedUnfinished == true
    }

    /// Whether the rollout's outcome was reported to a user. No other rollout status can override a reported outcome.
    package var isReported: Bool { statusKey.rank == .reported }

    /// Merges the records into the app's desired state.
    ///
    /// - Returns: nil if the app was deleted.
    /// - Throws: `DecodingError` if a record is malformed, or was written by a newer release.
    package func merged() throws -> DesiredApp? {
        let latest = status ?? revision
        guard let value = latest.value else { return nil }
        var desired = try correctingRollback(Self.decoded.value(for: [latest]) { try DesiredApp(decoding: value) })
        guard desired.name == app, desired.rollout.map({ $0.isFirstStart || $0.base != nil }) ?? true else {
            throw DecodingError.dataCorrupted(.init(codingPath: [], debugDescription: "invalid record for \(app)"))
        }
        if desired.hasReplacedUnfinished, let finished = earlierSuccess?.value {
            desired.start(from: try DesiredApp(decoding: finished))
        }
        let records = try overrides.compactMap(\.value).map { try OverrideRecord(decoding: $0) }
        let placedAt = desired.apply(records, written: latest.stamp)
        let unplaced = placements.isEmpty ? [] : Set(desired.unplacedReplicas)
        for (id, entry) in placements {
            let write = AppVersion.Write(entry)
            guard desired.placementVersions[id].map({ $0 < write }) ?? true, let value = entry.value else { continue }
            desired.placementVersions[id] = write
            let placement = try ReplicaPlacement(decoding: value)
            guard let service = desired.replica(id)?.service,
                service.isGlobal || desired.assignment[id] != nil || unplaced.contains(id),
                placement.applies(to: service),
                write.stamp > placedAt[id.service] ?? .zero || placement.node == desired.assignment[id]
            else { continue }
            desired.assignment[id] = placement.node
            // A move outlasts a later scale, but not a stop.
            let stopped = desired.overrides[Override.Aspect.running.subject(id.service)]?.stamp ?? .zero
            desired.moves[id] = write.stamp > min(stopped, placedAt[id.service] ?? .zero) ? placement.move : nil
        }
        desired.volumes.add(claims.compactMap { Tables.volumeClaims.row($0)?.value })
        desired.followVolumes()
        desired.moves = desired.moves.filter { desired.assignment[$0.key] != nil }
        desired.countGlobalReplicas()
        return desired
    }

    /// Replaces the result of an automatic rollback with the app's confirmed state, if the confirmed state is newer.
    ///
    /// A rollback returns to the release that was current when the failed command ran. If another command has succeeded
    /// since, for example on the other side of a network partition, the rollback must not undo that command.
    private func correctingRollback(_ desired: DesiredApp) throws -> DesiredApp {
        guard isCorrectable, let failure = desired.failure, failure.ending == .rolledBack, let confirmed,
            let value = confirmed.value,
            desired.confirmed.map({ $0 < AppVersion.Write(confirmed) }) ?? true
        else { return desired }
        var corrected = try DesiredApp(decoding: value)
        corrected.volumes.add(desired.volumes.claims)
        corrected.command = desired.command
        corrected.requester = desired.requester
        corrected.lastFailure = failure
        corrected.confirmed = AppVersion.Write(confirmed)
        return corrected
    }
}

/// The store key of a rollout status: `APP/RANK/STAMP/ORIGIN`, and `/RANK/STAMP/ORIGIN` for a ``sequel``. A later revision
/// voids a status, but see ``DesiredApp/start(from:)``. Of the statuses of one revision, the greatest key wins, and then the later write.
package struct RolloutStatusKey: TableKey, Comparable {
    /// The priority of a rollout status in a merge. It is part of the store key, so that the store's last-writer-wins rule
    /// applies only between statuses of the same rank.
    package enum Rank: Int, Sendable, Comparable {
        /// The rollout is running or has failed, and no user has been told an outcome.
        case provisional
        case succeeded
        /// The rollout has ended, and a user was told how.
        case reported

        package static func < (left: Rank, right: Rank) -> Bool { left.rawValue < right.rawValue }
    }

    /// A command that changes a secret or the app's group. It names no version, so it continues the revision instead of
    /// writing one, and cannot displace a deploy that it has missed.
    package struct Sequel: Sendable, Hashable {
        /// The rank of the revision's own status that the command built on.
        var base: Rank
        var command: AppVersion.Write
    }

    package var app: String
    package var revision: AppVersion.Write
    package var sequel: Sequel?
    package var rank: Rank

    package init(app: String, revision: AppVersion.Write, rank: Rank) {
        self.app = app
        self.revision = revision
        self.rank = rank
    }

    package init?(keyText: String) {
        let parts = keyText.utf8.split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false)
            .map { String(decoding: $0, as: UTF8.self) }
        func part(at index: Int) -> (rank: Rank, write: AppVersion.Write)? {
            guard let rank = Int(parts[index]).flatMap(Rank.init), let stamp = UInt64(parts[index + 1]) else {
                return nil
            }
            let origin = parts[index + 2].unescapedKeyComponent
            return (rank, AppVersion.Write(stamp: StoreStamp(rawValue: stamp), origin: origin))
        }
        guard [4, 7].contains(parts.count), let first = part(at: 1) else { return nil }
        self.init(app: parts[0], revision: first.write, rank: first.rank)
        guard parts.count == 7 else { return }
        guard let second = part(at: 4) else { return nil }
        sequel = Sequel(base: first.rank, command: second.write)
        rank = second.rank
    }

    package var keyText: String {
        func text(_ rank: Rank, _ write: AppVersion.Write) -> String {
            "/\(rank.rawValue)/\(write.stamp.rawValue)/\(write.origin.escapedKeyComponent)"
        }
        return app + text(sequel?.base ?? rank, revision) + (sequel.map { text(rank, $0.command) } ?? "")
    }

    /// The command whose rollout this is.
    package var command: AppVersion.Write { sequel?.command ?? revision }

    /// The key of the first status of a ``Sequel``.
    package func continued(by command: AppVersion.Write) -> RolloutStatusKey {
        var key = RolloutStatusKey(app: app, revision: revision, rank: .provisional)
        key.sequel = Sequel(base: sequel?.base ?? rank, command: command)
        return key
    }

    package static func < (left: Self, right: Self) -> Bool {
        (left.sequel?.base ?? left.rank, left.command, left.rank) < (
            right.sequel?.base ?? right.rank, right.command, right.rank
        )
    }
}

extension StoreBackend {
    /// The records of an app; nil if the store has neither a revision nor a tombstone for it.
    package func records(of app: String) -> AppRecords? {
        guard let revision = entry(app, in: Tables.apps) else { return nil }
        var others = entries(in: Tables.rollouts, prefix: app + "/")
        others += entries(in: Tables.overrides, under: app) + entries(in: Tables.placements, prefix: app + ".")
        others +=
            entries(in: Tables.volumeClaims, prefix: app + ".") + [entry(app, in: Tables.confirmed)].compactMap { $0 }
        return AppRecords.collected.value(for: [revision] + others) { AppRecords(revision: revision, others: others) }
    }
}
