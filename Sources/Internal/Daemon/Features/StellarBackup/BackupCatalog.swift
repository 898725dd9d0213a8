import FoundationEssentials
import NIOCore
import StellarAPI
import StellarCore
import StellarState
import SwiftProtobuf

/// The backups in a repository. It is built from the tags of the snapshots, so listing them downloads no data.
struct BackupCatalog: Sendable {
    struct Backup: Sendable, Hashable {
        var id: String
        /// When it started, in seconds since 1970.
        var time: Int64
        /// See `BackupSettings.series`.
        var series: Int64
        var isComplete: Bool
        /// The apps whose parts all succeeded, including removed apps that still have volumes.
        var apps: Set<String>
        var size: UInt64 = 0
        /// The short ids of the snapshots that the manifest refers to.
        var parts: Set<String> = []
        /// The id of the manifest's snapshot.
        var manifest = ""
        /// Higher than that of all backups that existed when it started. Unlike `time`, it does not depend on a clock.
        var sequence: Int64 = 0
        /// The fingerprint of the key of the node that made it; nil without access control.
        var author: String?
        /// The mark that its author made for it.
        var mark: DiskMark?
        /// The IP address of its author, by which a user tells two machines apart.
        var address: String?
        /// nil unless this node's key made it; see ``BackupContext/view(of:)``.
        var isOfThisDisk: Bool?
        /// The volumes that were saved as files, with their sizes in bytes.
        var volumes: [VolumeID: UInt64] = [:]
        /// The sizes of the dumps, by replica.
        var dumps: [ContainerID: UInt64] = [:]
        var hostPaths: [NodePath: UInt64] = [:]
        /// Names the data that could not be saved.
        var missing: [String] = []
        /// The host paths that wait for the operator, if they are all that is ``missing``; see ``BackupFailure/leftOut``.
        var leftOut: Set<NodePath> = []
        /// Describes the data that was left out on purpose.
        var omitted: [String] = []
        /// Counts the manifests that the backup has stored.
        var edition = 0
        /// The app, if only one app was backed up. Such a backup is never complete.
        var scope: String?
        /// The app or volume whose restore this backup preceded. Its data may be damaged, so only its id selects it.
        var beforeRestore: String?
        /// See ``BackupCatalog/format``.
        var format = BackupCatalog.format

        /// Whether a later version made it. It is listed, but neither read nor deleted.
        var isTooNew: Bool { format > BackupCatalog.format }
    }

    /// The format of the backups that this version makes. The manifests of versions before 0.6 state none.
    static let format: Int64 = 1

    private static let day: Int64 = 86_400

    /// In bytes of JSON. Enough to list about 50,000 snapshots.
    static let maximumListingSize = 64 << 20
    /// The bytes of a snapshot's entry, apart from its tags.
    private static let entrySize = 1000

    /// Far more than a cluster records. It bounds the work that forged records can cause.
    private static let maximumRetirements = 10_000

    /// Oldest first.
    var backups: [Backup]
    var retirements: [Retirement]
    private let snapshots: [RepositorySnapshot]
    /// Whether a snapshot could not be read. It may be the manifest of any backup.
    private let hasDamage: Bool
    /// The ids of the backups whose format is too old. They are never read or deleted.
    let unsupported: Set<String>

    init(_ snapshots: [RepositorySnapshot], hasDamage: Bool = false) {
        self.hasDamage = hasDamage
        self.snapshots = snapshots
        unsupported = Set(snapshots.filter(\.isUnsupportedManifest).flatMap { $0.values(of: "backup") })
        retirements = Array(snapshots.flatMap(\.tags).compactMap(Retirement.init(tag:)).prefix(Self.maximumRetirements))
        // A slow backup has several manifests, of which the last one counts.
        let manifests = snapshots.compactMap(Backup.init).map { ($0.id, $0) }
        backups = Dictionary(manifests) { $0.edition < $1.edition ? $1 : $0 }.values.sorted {
            ($0.sequence, $0.time, $0.id) < ($1.sequence, $1.time, $1.id)
        }
    }

    /// The tag of every snapshot that belongs to a backup. They are deleted with it.
    static func tag(of id: String) -> String { "backup=\(id)" }
    static func shortID(of snapshot: String) -> String { String(snapshot.prefix(8)) }

    /// Whether the snapshots fill about half of the largest listing. Beyond that limit, no backup can be restored or deleted.
    var isCrowded: Bool {
        var size = snapshots.count * Self.entrySize
        for tag in snapshots.lazy.flatMap(\.tags) {
            // JSON may write such a byte as \u003c.
            let escaped = tag.utf8.count { (byte: UInt8) in
                !(0x20..<0x80).contains(byte) || "<>&\"\\".utf8.contains(byte)
            }
            size += tag.utf8.count + 5 * escaped
        }
        return size > Self.maximumListingSize / 2
    }

    /// The backups that refer to a snapshot that is gone.
    var broken: [Backup] {
        let present = Set(snapshots.map { Self.shortID(of: $0.id) })
        return backups.filter { !$0.parts.isSubset(of: present) }
    }

    /// The backup with the id `at`, or the last one of the whole cluster up to the time `at` (empty: now).
    func backup(at: String) throws -> Backup {
        let candidates = try candidates(at: at, for: nil)
        guard let backup = candidates.last(where: { $0.scope == nil }) ?? candidates.last else {
            let scope = at.isEmpty ? "at this location" : "from \(at) or earlier"
            throw StellarError(.notFound, "there is no backup \(scope) (see: \(Remedy("backups", "list")))")
        }
        try checkNoneIsHidden(after: backup, at: at)
        return backup
    }

    /// The backup with the id `at`, or those in a cluster's history up to the time `at` (empty: now). Oldest first.
    func candidates(at: String, for series: Int64?) throws -> [Backup] {
        if let named = backups.filter({ $0.id == at }).nonEmpty { return named }
        guard let limit = at.isEmpty ? .max : Self.endOfPeriod(at) else {
            let advice =
                "use an id from \(Remedy("backups", "list")), or a time in UTC such as 2027-01-31 or \"2027-01-31 14:30\""
            throw StellarError(.notFound, "there is no backup \(quoted(at)); \(advice)")
        }
        let earlier = history(of: series ?? .max).filter { $0.time <= limit }
        return at.isEmpty ? earlier : earlier.sorted { $0.time < $1.time }
    }

    /// Throws if another backup may be the one that the user means, unless they chose this one by its id.
    func checkNoneIsHidden(after backup: Backup, at: String) throws {
        guard !isAmbiguous(backup) || backup.id == at else {
            let last = backups.filter { $0.series == backup.series && $0.scope == nil }.suffix(6).reversed()
            let list = last.map {
                "\($0.id) of \(WallClock.rfc3339($0.time)) from \($0.address ?? "an unknown address")"
            }
            throw StellarError(
                .failedPrecondition,
                "two machines with copies of one disk have made backups here, or one before and after a revert, so choose one with --at ID. The latest are: "
                    + list.joined(separator: ", ")
            )
        }
        guard !hasDamage || backup.id == at else {
            throw StellarError(
                .dataLoss,
                "a stored snapshot is damaged, so a later backup may be missing; to use the backup of "
                    + "\(WallClock.rfc3339(backup.time)), run this command with --at \(backup.id)"
            )
        }
    }

    /// The last second of a day, a minute or a time in the format of RFC 3339. The default time zone is UTC.
    static func endOfPeriod(_ text: String) -> Int64? {
        guard let match = text.wholeMatch(of: /([0-9-]{10})(?:[T ]([0-9:]{5})(:[0-9]{2})?(Z|[+-][0-9:]{5})?)?/) else {
            return nil
        }
        let time = "\(match.1)T\(match.2 ?? "23:59")\(match.3 ?? ":59")\(match.4 ?? "Z")"
        return try? Google_Protobuf_Timestamp(jsonString: "\"\(time)\"").seconds
    }

    /// Returns the snapshots to delete. Never includes snapshots made by other programs or by a later cluster.
    func expired(
        for series: Int64,
        now: Int64,
        retention: BackupRetention = .init(),
        needed: Set<String> = []
    ) -> (manifests: [String], parts: [String]) {
        guard !hasDamage, !isForked(series) else { return ([], []) }
        let duplicates = duplicates()
        let own = backups.filter {
            $0.series <= series && !duplicates.contains($0.series) && !isAbandoned($0) && !isAmbiguous($0)
                && !$0.isTooNew
        }
        let kept = retention.kept(of: own, now: now, needed: needed)
        let dropped = Set(own.map(\.id)).subtracting(kept)
        let keptParts = Set(backups.filter { !dropped.contains($0.id) }.flatMap(\.parts))
        let all = snapshots.compactMap(Backup.init)
        let manifests = Set(all.map(\.manifest))
        let parts = snapshots.filter { snapshot in
            guard let id = snapshot.values(of: "backup").first, !manifests.contains(snapshot.id),
                !unsupported.contains(id), !keptParts.contains(Self.shortID(of: snapshot.id))
            else { return false }
            // The rest are first passes, on which the next backup builds, or parts of a backup that may still be running.
            return dropped.contains(id) || snapshot.time < now - 3 * Self.day
        }
        let current = Set(backups.filter { !dropped.contains($0.id) }.map(\.manifest))
        let ids = Set(own.map(\.id))
        return (all.filter { ids.contains($0.id) && !current.contains($0.manifest) }.map(\.manifest), parts.map(\.id))
    }
}

extension BackupCatalog.Backup {
    /// Returns nil unless the snapshot is a manifest in a supported format.
    fileprivate init?(_ snapshot: RepositorySnapshot) {
        func number(_ name: String) -> Int64? { snapshot.values(of: name).first.flatMap { Int64($0) } }
        guard let id = snapshot.values(of: "backup").first, let time = number("time"), let series = number("series"),
            [time, series].allSatisfy({ $0 >> 37 == 0 }), !snapshot.isUnsupportedManifest
        else { return nil }
        self.init(
            id: id,
            time: time,
            series: series,
            isComplete: snapshot.tags.contains("complete"),
            apps: Set(snapshot.values(of: "app")),
            size: UInt64(clamping: number("size") ?? 0),
            parts: Set(snapshot.values(of: "part")),
            manifest: snapshot.id,
            sequence: number("sequence") ?? 0,
            author: snapshot.values(of: "author").first
        )
        format = number("format") ?? .max
        mark = snapshot.values(of: "mark").first.flatMap { DiskMark($0) }
        address = snapshot.values(of: "address").first.flatMap { $0.isPlainHost ? $0 : nil }
        readContents(from: snapshot)
    }

    private var authorTags: [String] {
        [author.map { "author=\($0)" }, mark.map { "mark=\($0)" }, address.map { "address=\($0)" }].compactMap(\.self)
    }

    /// The tags of the manifest's snapshot.
    var tags: [String] {
        let basics = [
            BackupCatalog.tag(of: id), "time=\(time)", "series=\(series)", "size=\(size)",
            "format=\(format)", "sequence=\(sequence)", isComplete ? "complete" : "partial",
        ]
        let details: [String] = authorTags + contentTags
        return basics + details + apps.sorted().map { "app=\($0)" } + parts.sorted().map { "part=\($0)" }
    }
}

extension RepositorySnapshot {
    fileprivate var isUnsupportedManifest: Bool { !values(of: "series").isEmpty && values(of: "format").isEmpty }

    func values(of name: String) -> [String] {
        tags.filter { $0.hasPrefix("\(name)=") }.map { String($0.dropFirst(name.count + 1)) }
    }
}

extension BackupRepository {
    private static var manifestName: String { "cluster.json" }
    private static var maximumManifestSize: Int { 1 << 30 }

    /// Throws if the location has only backups whose format is too old. Beside newer ones they are ignored, so that one forged
    /// snapshot cannot prevent a restore.
    func catalog() async throws -> BackupCatalog { try catalog(of: await listing()) }

    /// Like ``catalog()``, but also throws if the location is locked, or if this node cannot write to it.
    func catalogForWriter() async throws -> BackupCatalog { try catalog(of: await listingForWriter()) }

    private func catalog(of found: Listing) throws -> BackupCatalog {
        let catalog = BackupCatalog(found.snapshots, hasDamage: found.hasDamage)
        guard catalog.unsupported.isEmpty || !catalog.backups.isEmpty else {
            throw StellarError(
                .failedPrecondition,
                "the backups at \(location.url) are from a Stellar version before 0.6, and this version cannot read them. "
                    + "They were not changed. Restore them with the version that made them, or choose another location"
            )
        }
        return catalog
    }

    /// Deletes the manifests first, so that an interruption leaves no backup without its parts.
    func deleteExpired(
        in catalog: BackupCatalog,
        series: Int64,
        now: Int64,
        retention: BackupRetention = .init(),
        needed: Set<String>
    ) async throws {
        let (manifests, parts) = catalog.expired(for: series, now: now, retention: retention, needed: needed)
        if !manifests.isEmpty { try await forget(manifests, prune: parts.isEmpty) }
        if !parts.isEmpty { try await forget(parts, prune: true) }
    }

    func save(_ manifest: BackupManifest, of backup: BackupCatalog.Backup) async throws {
        let encoder = JSONEncoder()
        // A stable order lets restic deduplicate it.
        encoder.outputFormatting = .sortedKeys
        var stored: BackupManifest = manifest
        for index in stored.volumes.indices { stored.volumes[index].fingerprint = nil }
        let json = ByteBuffer(bytes: try encoder.encode(stored))
        guard json.readableBytes <= Self.maximumManifestSize else {
            throw StellarError(.resourceExhausted, "the cluster state is larger than 1 GiB; remove unused apps")
        }
        _ = try await save(file: Self.manifestName, tags: backup.tags, progress: { _, _ in }) { try await $0(json) }
    }

    func manifest(of backup: BackupCatalog.Backup) async throws -> BackupManifest {
        let invalid = StellarError(
            .failedPrecondition,
            "cannot read backup \(backup.id); use the Stellar version that made it, or a later one"
        )
        guard !backup.isTooNew else { throw invalid }
        var json = Data()
        try await read(file: Self.manifestName, of: backup.manifest) { bytes in
            bytes.withUnsafeReadableBytes { json.append(contentsOf: $0) }
            guard json.count <= Self.maximumManifestSize else { throw invalid }
        }
        guard let manifest = try? JSONDecoder().decode(BackupManifest.self, from: json) else { throw invalid }
        return manifest
    }
}
