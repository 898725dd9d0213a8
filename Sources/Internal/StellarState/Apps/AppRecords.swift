package import StellarCore
package import StellarStore

/// The store entries that hold one app's desired state, and the rules that merge them into a ``DesiredApp``.
///
/// | record | written by | when two versions meet |
/// |---|---|---|
/// | revision | user commands | the later command wins |
/// | amendment | other commands than deploy and delete, if they may be outdated | see ``AmendmentKey`` and ``CommandScope`` |
/// | choice | see ``AppChoice`` | the later write wins, for that service or secret only |
/// | rollout status | the rollout controller | the higher ``RolloutStatusKey/Rank`` wins, then the later write |
/// | confirmed state | commands that succeed | the later write wins; it replaces a rollback that did not know about it |
/// | placement | the rescheduler | the later write wins, for that replica only |
/// | volume claim | see ``VolumeClaim`` | see ``VolumeCatalog``; a replica runs where its volumes are |
///
/// Entries arrive one by one and in any order. So a revision and a rollout status each contain a complete, valid placement,
/// and a placement record only amends it.
package struct AppRecords: Sendable, Hashable {
    /// The most choices, placement records and volume claims to send in one call to another node, so that the request stays within
    /// the size limits that `RequestCheck` enforces.
    private static let maximumSmallRecordsPerCall = 1000
    /// Larger than the default, because these values share their bytes with the store.
    fileprivate static let collected = DecodingCache<AppRecords?>(bytes: 256 << 10)
    private static let decoded = DecodingCache<DesiredApp>()

    /// The store entry with the app's current revision, or a tombstone if the app was deleted.
    package private(set) var revision: StoreEntry
    /// The store entry of the command that is in effect: the revision, or one of its amendments.
    private var command: StoreEntry
    private var choices: [StoreEntry] = []
    /// The rollout status record of that command with the highest rank and, within that rank, the latest write.
    package private(set) var status: StoreEntry?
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
        command = revision
        let rows = others.compactMap(Tables.volumeClaims.row).filter { $0.value.volume.app == revision.key.key }
        let current = Set(VolumeCatalog(rows.map(\.value)).claims)
        claims = rows.filter { current.contains($0.value) }.map(\.entry)
            .sorted { ($0.key, AppVersion.Write($0)) < ($1.key, AppVersion.Write($1)) }
        guard revision.value != nil else { return }
        var statuses: [AppVersion.Write: (rank: RolloutStatusKey.Rank, entry: StoreEntry)] = [:]
        var commands = [revision]
        for entry in others where entry.value != nil {
            let write = AppVersion.Write(entry)
            if let key = Tables.rollouts.key(of: entry), key.app == app {
                if let best = statuses[key.command], (best.rank, AppVersion.Write(best.entry)) >= (key.rank, write) {
                    continue
                }
                statuses[key.command] = (key.rank, entry)
            } else if let key = Tables.amendments.key(of: entry), key.app == app {
                if key.revision == AppVersion.Write(revision) { commands.append(entry) }
            } else if Tables.choices.key(of: entry)?.parent == app {
                choices.append(entry)
            } else if Tables.confirmed.key(of: entry) == app {
                if confirmed.map({ AppVersion.Write($0) < write }) ?? true { confirmed = entry }
            } else if let replica = Tables.placements.key(of: entry), replica.app == app {
                guard placements[replica].map({ AppVersion.Write($0) < write }) ?? true else { continue }
                placements[replica] = entry
            }
        }
        func precedence(of entry: StoreEntry) -> (StoreStamp, RolloutStatusKey.Rank, AppVersion.Write) {
            let (key, write) = (Tables.amendments.key(of: entry), AppVersion.Write(entry))
            return (key?.versionChange ?? .zero, key?.outcome ?? statuses[write]?.rank ?? .provisional, write)
        }
        command = commands.max { precedence(of: $0) < precedence(of: $1) } ?? revision
        status = statuses[AppVersion.Write(command)]?.entry
        choices.sort { AppVersion.Write($0) < AppVersion.Write($1) }
    }

    package var app: String { revision.key.key }

    /// The key of the amendment that is in effect, if any.
    package var amendment: AmendmentKey? { Tables.amendments.key(of: command) }

    var statusRank: RolloutStatusKey.Rank { status.flatMap(Tables.rollouts.key)?.rank ?? .provisional }

    /// The spec that the command's rollout set out to replace; nil if it started no rollout.
    package var replacedSpec: App? { command.value.flatMap { DesiredApp($0) }?.rollout?.former.first?.app }

    /// Whether a newer confirmed state can replace a rollback. A command that has written its own cannot be corrected.
    private var isCorrectable: Bool { status != nil || amendment?.decidesVersion == false }

    /// A time that is later than all of these records, even if the clock is behind.
    package func nextStamp(at unixMilliseconds: Int64) -> StoreStamp {
        let stamps = entries.map(\.stamp) + choices.compactMap { Tables.choices.row($0)?.value.stamp }
        let latest = stamps.reduce(amendment?.versionChange ?? .zero, max)
        let now = StoreStamp(milliseconds: UInt64(clamping: unixMilliseconds), epoch: latest.epoch)
        return max(now, StoreStamp(rawValue: latest.rawValue &+ 1))
    }

    /// The store entries to send to another node, with the revision first. Only the newest placement records and volume
    /// claims are included; older ones reach the node through normal store replication.
    package var entries: [StoreEntry] {
        let newest = (claims + choices + placements.values).sorted { AppVersion.Write($0) > AppVersion.Write($1) }
        let states: [StoreEntry?] = [revision, amendment == nil ? nil : command, status, confirmed]
        return states.compactMap { $0 } + newest.prefix(Self.maximumSmallRecordsPerCall)
    }

    package var version: AppVersion {
        var others = claims + choices + placements.values
        if isCorrectable, let confirmed { others.append(confirmed) }
        return AppVersion(
            command: AppVersion.Write(command),
            status: status.map { AppVersion.Write($0) },
            placements: others.reduce(0) { $0 &+ $1.stamp.rawValue }
        )
    }

    /// Whether the rollout's outcome was reported to a user. No other rollout status can override a reported outcome.
    package var isReported: Bool { statusRank == .reported }

    /// Merges the records into the app's desired state.
    ///
    /// - Returns: nil if the app was deleted.
    /// - Throws: `DecodingError` if a record is malformed, or was written by a newer release.
    package func merged() throws -> DesiredApp? {
        let latest = status ?? command
        guard let value = latest.value else { return nil }
        var desired = try correctingRollback(Self.decoded.value(for: [latest]) { try DesiredApp(decoding: value) })
        guard desired.app.name == app, desired.rollout?.former.isEmpty != true else {
            throw DecodingError.dataCorrupted(.init(codingPath: [], debugDescription: "invalid record for \(app)"))
        }
        desired.apply(try choices.compactMap(\.value).map { try AppChoice(decoding: $0) }, revision: revision.stamp)
        let unplaced = Set(desired.unplacedReplicas)
        let placed = placements.isEmpty ? nil : desired.placed
        for (id, entry) in placements {
            let write = AppVersion.Write(entry)
            guard desired.placementVersions[id].map({ $0 < write }) ?? true, let value = entry.value else { continue }
            desired.placementVersions[id] = write
            let placement = try ReplicaPlacement(decoding: value)
            guard let service = placed?.service(of: id),
                service.isGlobal || desired.assignment[id] != nil || unplaced.contains(id),
                placement.applies(to: service)
            else { continue }
            desired.assignment[id] = placement.node
            desired.moves[id] = placement.move
        }
        desired.underplaced = Set(desired.unplacedReplicas.map(\.service)).nonEmpty
        desired.volumes.add(claims.compactMap { Tables.volumeClaims.row($0)?.value })
        desired.followVolumes()
        desired.moves = desired.moves.filter { desired.assignment[$0.key] != nil }
        desired.countGlobalReplicas()
        return desired
    }

    /// Replaces the result of an automatic rollback with the app's confirmed state, if the confirmed state is newer.
    ///
    /// A rollback returns to the revision that was current when the failed command ran. If another command has succeeded
    /// since, for example on the other side of a network partition, the rollback must not undo that command.
    /// A paused rollback is left alone, because it is waiting for the user to decide.
    private func correctingRollback(_ desired: DesiredApp) throws -> DesiredApp {
        guard isCorrectable, !desired.rollbackReason.isEmpty, !desired.isRollbackRequested,
            desired.rollout?.state != .paused, let confirmed, let value = confirmed.value,
            desired.confirmed.map({ $0 < AppVersion.Write(confirmed) }) ?? true
        else { return desired }
        var corrected = try DesiredApp(decoding: value)
        corrected.volumes.add(desired.volumes.claims)
        corrected.command = desired.command
        corrected.requester = desired.requester
        corrected.rollbackReason = desired.rollbackReason
        corrected.failedReplica = desired.failedReplica
        corrected.isRollbackRequested = false
        corrected.confirmed = AppVersion.Write(confirmed)
        return corrected
    }
}

/// The store key of a rollout status: `APP/RANK/STAMP/ORIGIN`. `STAMP` and `ORIGIN` identify the command that started the
/// rollout, so the status no longer applies once the app has a later command.
package struct RolloutStatusKey: TableKey {
    /// The priority of a rollout status in a merge; the higher rank wins. The rank is part of the store key, so that the
    /// store's last-writer-wins rule applies only between statuses of the same rank.
    package enum Rank: Int, Sendable, Comparable {
        /// The rollout is running, paused or rolled back, and no user has been told an outcome.
        case provisional
        case succeeded
        /// The rollout succeeded, paused or was rolled back, and a user was told that outcome.
        case reported

        package static func < (left: Rank, right: Rank) -> Bool { left.rawValue < right.rawValue }
    }

    package var app: String
    package var command: AppVersion.Write
    package var rank: Rank

    package init(app: String, command: AppVersion.Write, rank: Rank) {
        self.app = app
        self.command = command
        self.rank = rank
    }

    package init?(keyText: String) {
        // Split into at most four parts, because the last part is a node name, which may itself contain a slash.
        let parts = keyText.utf8.split(separator: UInt8(ascii: "/"), maxSplits: 3, omittingEmptySubsequences: false)
            .map { String(decoding: $0, as: UTF8.self) }
        guard parts.count == 4, let rank = Int(parts[1]).flatMap(Rank.init), let stamp = UInt64(parts[2]) else {
            return nil
        }
        self.init(
            app: parts[0],
            command: AppVersion.Write(stamp: StoreStamp(rawValue: stamp), origin: parts[3]),
            rank: rank
        )
    }

    package var keyText: String { "\(app)/\(rank.rawValue)/\(command.stamp.rawValue)/\(command.origin)" }
}

/// A placement record, which overrides the node of one replica. The rescheduler and `sctl apps rebalance` write these.
package struct ReplicaPlacement: StoredValue {
    /// The replica's node. nil removes the replica, which happens only for global services.
    var node: String?
    var move: Move?
    /// A hash of the service's settings when the node was chosen.
    var service: String
    /// The app's latest command when the node was chosen.
    package var command: AppVersion.Write

    /// Describes the placement of a replica in `desired`.
    package init(of id: ContainerID, in desired: DesiredApp, command: AppVersion.Write) {
        node = desired.assignment[id]
        move = desired.moves[id]
        service = desired.placed.service(of: id).map(Self.hash) ?? ""
        self.command = command
    }

    /// Whether the service's settings are unchanged since this placement was chosen. If not, the placement is ignored and
    /// the rescheduler decides again.
    fileprivate func applies(to current: Service) -> Bool { service == Self.hash(of: current) }

    static func hash(of service: Service) -> String {
        Revision.id(of: App(name: "", services: [service]), [:])
    }
}

extension StoreBackend {
    /// The records of an app; nil if the store has neither a revision nor a tombstone for it.
    package func records(of app: String) -> AppRecords? {
        guard let revision = entry(app, in: Tables.apps) else { return nil }
        var others = entries(in: Tables.rollouts, prefix: app + "/") + entries(in: Tables.amendments, prefix: app + "/")
        others += entries(in: Tables.choices, under: app) + entries(in: Tables.placements, prefix: app + ".")
        others +=
            entries(in: Tables.volumeClaims, prefix: app + ".") + [entry(app, in: Tables.confirmed)].compactMap { $0 }
        return AppRecords.collected.value(for: [revision] + others) { AppRecords(revision: revision, others: others) }
    }
}
