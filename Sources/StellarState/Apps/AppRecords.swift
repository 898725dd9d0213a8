package import StellarCore
package import StellarStore

/// The store entries that hold one app's desired state, and the rules that merge them into a ``DesiredApp``.
///
/// | record | written by | when two versions meet |
/// |---|---|---|
/// | revision | user commands | the later command wins |
/// | rollout status | the rollout controller | the higher ``RolloutStatusKey/Rank`` wins, then the later write |
/// | confirmed state | commands that succeed | the later write wins; it replaces a rollback that did not know about it |
/// | placement | the rescheduler, volume moves | the higher ``PlacementVersion`` wins, for that replica only |
///
/// Entries arrive one by one and in any order. So a revision and a rollout status each contain a complete, valid placement,
/// and a placement record only amends it.
package struct AppRecords: Sendable, Hashable {
    /// Keeps a request within the limits of `RequestCheck`.
    private static let maximumPlacementsPerCall = 1000

    /// A tombstone if the app was deleted.
    package private(set) var revision: StoreEntry
    /// The winning status of the revision's rollout.
    package private(set) var status: StoreEntry?
    /// The last state that a user was told had succeeded.
    private var confirmed: StoreEntry?
    /// The winning record of each replica that has one.
    private var placements: [ContainerID: PlacementRecord] = [:]

    private struct PlacementRecord: Sendable, Hashable {
        var entry: StoreEntry
        var version: PlacementVersion
    }

    /// Picks the winners from `others`, and ignores entries that belong to other apps, commands or tables.
    ///
    /// - Returns: nil if `revision` is not an entry of the revisions table.
    package init?(revision: StoreEntry, others: some Sequence<StoreEntry>) {
        guard Tables.apps.key(of: revision) != nil else { return nil }
        self.revision = revision
        guard revision.value != nil else { return }
        var best: (rank: RolloutStatusKey.Rank, write: AppVersion.Write)?
        for entry in others where entry.value != nil {
            let write = AppVersion.Write(entry)
            if let key = Tables.rollouts.key(of: entry), key.app == app, key.command == AppVersion.Write(revision) {
                guard best.map({ $0 < (key.rank, write) }) ?? true else { continue }
                best = (key.rank, write)
                status = entry
            } else if Tables.confirmed.key(of: entry) == app {
                confirmed = entry
            } else if let key = Tables.placements.key(of: entry), key.replica.app == app {
                let version = PlacementVersion(generation: key.generation, write: write)
                guard placements[key.replica].map({ $0.version < version }) ?? true else { continue }
                placements[key.replica] = PlacementRecord(entry: entry, version: version)
            }
        }
    }

    package var app: String { revision.key.key }

    /// The entries to send with a call, with the revision first. Older placement records are left to the store's own replication.
    package var entries: [StoreEntry] {
        let newest = placements.values.sorted { $0.version.write > $1.version.write }.prefix(
            Self.maximumPlacementsPerCall
        )
        return [revision] + [status, confirmed].compactMap { $0 } + newest.map(\.entry)
    }

    package var version: AppVersion {
        // The confirmed state can only matter after a rollout status.
        let amendments = placements.values.map(\.entry) + [confirmed].compactMap { status == nil ? nil : $0 }
        return AppVersion(
            command: AppVersion.Write(revision),
            status: status.map { AppVersion.Write($0) },
            placements: amendments.reduce(0) { $0 &+ $1.stamp.rawValue }
        )
    }

    /// Whether the rollout's outcome was reported to a user, which makes it final.
    package var isReported: Bool { status.flatMap(Tables.rollouts.key)?.rank == .reported }

    /// Merges the records.
    ///
    /// - Returns: nil if the app was deleted.
    /// - Throws: `DecodingError` if a record is malformed, or was written by a newer release.
    package func merged() throws -> DesiredApp? {
        guard let value = (status ?? revision).value else { return nil }
        var desired = try correctingRollback(try DesiredApp(decoding: value))
        guard desired.app.name == app, desired.rollout?.former.isEmpty != true else {
            throw DecodingError.dataCorrupted(.init(codingPath: [], debugDescription: "invalid record for \(app)"))
        }
        let placed = desired.placed
        for (id, record) in placements {
            let seen = desired.placementVersions[id]
            guard seen.map({ $0 < record.version }) ?? true, let value = record.entry.value else { continue }
            desired.placementVersions[id] = record.version
            let placement = try ReplicaPlacement(decoding: value)
            guard let service = placed.service(of: id), service.isGlobal || desired.assignment[id] != nil else {
                continue
            }
            let followsData = record.version.generation > seen?.generation ?? 0 || placement.move?.reason == .requested
            guard placement.applies(to: service, followsData: followsData) else { continue }
            desired.assignment[id] = placement.node
            desired.moves[id] = placement.move
        }
        desired.moves = desired.moves.filter { desired.assignment[$0.key] != nil }
        desired.countGlobalReplicas()
        return desired
    }

    /// A rollback returns to the revision that its command knew. If another command has succeeded in the meantime, on the other
    /// side of a network partition for example, the app must return to that command's state instead.
    private func correctingRollback(_ desired: DesiredApp) throws -> DesiredApp {
        guard status != nil, !desired.rollbackReason.isEmpty, !desired.isRollbackRequested,
            let confirmed, let value = confirmed.value,
            desired.confirmed.map({ $0 < AppVersion.Write(confirmed) }) ?? true
        else { return desired }
        var corrected = try DesiredApp(decoding: value)
        corrected.command = desired.command
        corrected.requester = desired.requester
        corrected.rollbackReason = desired.rollbackReason
        corrected.isRollbackRequested = false
        corrected.confirmed = AppVersion.Write(confirmed)
        return corrected
    }
}

/// The key of a rollout status: `APP/RANK/STAMP/ORIGIN`. It names the command, so a later command makes the status obsolete.
package struct RolloutStatusKey: TableKey {
    /// Each rank has its own key, so that the store's last-writer-wins rule applies only within a rank.
    package enum Rank: Int, Sendable, Comparable {
        /// Running, paused or rolled back.
        case provisional
        case succeeded
        /// Succeeded, paused or rolled back, and the user was told so.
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
        // The origin comes last because a node's name may contain a slash.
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

/// The key of a placement record: `APP.SERVICE.REPLICA/GENERATION`.
package struct PlacementKey: TableKey {
    package var replica: ContainerID
    /// See ``PlacementVersion/generation``.
    package var generation: UInt32

    package init(replica: ContainerID, generation: UInt32) {
        self.replica = replica
        self.generation = generation
    }

    package init?(keyText: String) {
        let parts = keyText.split(separator: "/", omittingEmptySubsequences: false)
        guard parts.count == 2, let replica = ContainerID(String(parts[0])),
            let generation = UInt32(parts[1])
        else { return nil }
        self.init(replica: replica, generation: generation)
    }

    package var keyText: String { "\(replica)/\(generation)" }
}

/// Orders the placement records of one replica.
package struct PlacementVersion: Sendable, Hashable, Comparable, Codable {
    /// The number of completed volume moves. A node that missed a move writes a lower generation, and cannot undo the move.
    package var generation: UInt32
    package var write: AppVersion.Write

    package init(generation: UInt32, write: AppVersion.Write) {
        self.generation = generation
        self.write = write
    }

    package static func < (left: Self, right: Self) -> Bool {
        (left.generation, left.write) < (right.generation, right.write)
    }
}

/// A placement record: the node of one replica, if it changed outside of a command or rollout.
package struct ReplicaPlacement: StoredValue {
    /// nil removes a replica of a global service.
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

    /// Whether the placement is valid for a service that a concurrent command may have changed.
    ///
    /// An automatic decision is dropped if anything changed: the service may now have a volume, for example. The rescheduler
    /// then decides again. A volume move holds unless the user has pinned the service to another node.
    fileprivate func applies(to current: Service, followsData: Bool) -> Bool {
        if followsData, !current.isGlobal { return node != nil && current.node ?? node == node }
        return service == Self.hash(of: current)
    }

    private static func hash(of service: Service) -> String {
        Revision.id(of: App(name: "", services: [service]), [:])
    }
}

extension StorePort {
    /// The records of an app; nil if the store has neither a revision nor a tombstone for it.
    package func records(of app: String) -> AppRecords? {
        guard let revision = entry(app, in: Tables.apps) else { return nil }
        let others =
            entries(in: Tables.rollouts, prefix: app + "/") + entries(in: Tables.placements, prefix: app + ".")
            + [entry(app, in: Tables.confirmed)].compactMap { $0 }
        return AppRecords(revision: revision, others: others)
    }
}
