package import StellarAPI
import StellarCore
public import StellarPlatform
import SwiftProtobuf

/// The progress of a backup, a restore or a verification.
public enum BackupProgress: Sendable, Hashable {
    /// The current step, such as `Backing up volume shop.db`.
    case step(String)
    /// How much of the current step is done. The total is nil if it is not known.
    case transfer(completedBytes: UInt64, totalBytes: UInt64?)
    /// A sentence that the user should see even if progress is hidden.
    case warning(String)

    /// The events in a message of the API, given the step of the one before it.
    package static func all(in event: BackupEvent, after step: inout String) -> [Self] {
        var events: [Self] = []
        if event.step != step, !event.step.isEmpty { events.append(.step(event.step)) }
        step = event.step
        if !event.warning.isEmpty { events.append(.warning(event.warning)) }
        if event.bytes > 0 { events.append(.transfer(completedBytes: event.bytes, totalBytes: event.total.unlessZero)) }
        return events
    }
}

/// A backup lacks some of its data. What it has can be restored.
public struct PartialBackupError: LocalizedError, Sendable, Hashable, CustomStringConvertible {
    /// The backup. See its ``BackupSummary/missing``.
    public let backup: BackupSummary
    /// The reasons, for the user.
    public let description: String

    /// The same text as ``description``.
    public var errorDescription: String? { description }
}

/// The choices for a restore.
public struct RestoreOptions: Sendable, Hashable {
    /// The backup to restore from.
    public enum Source: Sendable, Hashable {
        /// The latest one that has the data.
        case latest
        /// The one with this ID, or the last one up to a date or time in UTC, such as `2027-01-31`.
        case at(String)
        /// The one from before the app's last restore, which undoes that restore.
        case beforeLastRestore
        /// The one from before the app's last deploy, as in `sctl rollback --with-data`.
        case beforeLastDeploy
    }

    /// A backup location other than the cluster's own, as in `sctl backups restore --from`.
    public struct Location: Sendable, Hashable {
        /// An S3 or SFTP location, or a directory that all nodes share.
        public var url: String
        /// The password of the backups there.
        public var password: String
        /// The storage's credentials by name, such as `AWS_ACCESS_KEY_ID`.
        public var credentials: [String: String]

        /// Creates a location. The properties describe the parameters.
        public init(url: String, password: String, credentials: [String: String] = [:]) {
            self.url = url
            self.password = password
            self.credentials = credentials
        }
    }

    /// The backup to restore from.
    public var source: Source
    /// Another location to restore from, which is only read. With nil, the cluster's own backup location is used.
    public var location: Location?
    /// Restores a copy under this name, without host names, published ports or schedules. The original stays as it is.
    public var newName: String?
    /// Whether to back up the current state first, so that the restore can be undone. If that is not possible, the restore fails.
    public var backsUpFirst: Bool
    /// Whether to delete the current data before the download, if the disk has no room for both.
    public var mayDeleteFirst: Bool
    /// With a volume, also goes back to the version and secrets that match its data.
    public var includesCode: Bool
    /// Restores only the app's pushed images, and leaves it running.
    public var isImagesOnly: Bool

    /// Creates the options. The properties describe the parameters.
    public init(
        source: Source = .latest,
        newName: String? = nil,
        backsUpFirst: Bool = true,
        mayDeleteFirst: Bool = false,
        includesCode: Bool = false,
        isImagesOnly: Bool = false
    ) {
        self.source = source
        self.newName = newName
        self.backsUpFirst = backsUpFirst
        self.mayDeleteFirst = mayDeleteFirst
        self.includesCode = includesCode
        self.isImagesOnly = isImagesOnly
    }
}

/// The plan of a restore, as in `sctl backups restore --dry-run`.
public struct RestorePlan: ClusterResult {
    /// A volume that is replaced or created.
    public struct Volume: Sendable, Hashable {
        /// Where a volume's data comes from.
        public enum Origin: String, Sendable, Codable {
            /// The backup has the volume's files.
            case files
            /// The service loads a dump.
            case dump
            /// The backup has nothing for the volume, so it starts empty.
            case empty
        }

        /// The volume's full name.
        public let name: String
        /// The node that gets the data.
        public let node: String
        /// Where the data comes from; nil if the cluster is newer than this client.
        public var origin: Origin? { Origin(rawValue: source) }
        /// The ``origin`` as text.
        public let source: String
        /// The size of the files or the dump; nil if it is not known.
        public let sizeBytes: UInt64?
    }

    /// The backup's ID.
    public var backup: String { document["backup"].text }
    /// The time that the data returns to.
    public var time: Date { document["time"].time }
    /// The volumes that are replaced or created.
    public var volumes: [Volume] {
        document["volumes"].elements.map {
            Volume(
                name: $0["name"].text,
                node: $0["node"].text,
                source: $0["source"].text,
                sizeBytes: $0["size"].bytes?.unlessZero
            )
        }
    }
    /// The services that stop while the data is replaced.
    public var stoppingServices: [String] { document["stopping"].strings }
    /// The other changes, for the user.
    public var changes: [String] { document["changes"].strings }
    /// The differences from the backup, and the newer backups that are skipped, for the user.
    public var warnings: [String] { document["warnings"].strings }
    /// Whether existing data is replaced, so that the writes after ``time`` are discarded.
    public var discardsWrites: Bool { document["discards_writes"].isTrue }
    /// Whether the current state is backed up first.
    public var backsUpFirst: Bool { document["backs_up_first"].isTrue }
    /// What is replaced without a backup, and why, for the user. An undo cannot bring it back.
    public var notBackedUp: [String] { document["not_backed_up"].strings }
    /// Whether the current data is deleted to make room, instead of going to the trash.
    public var deletesFirst: Bool { document["deletes_first"].isTrue }
    /// Whether the data is from an earlier version, which ``RestoreOptions/includesCode`` would bring back.
    public var offersCode: Bool { document["offers_code"].isTrue }

    public let document: ResultDocument
    public init(document: ResultDocument) { self.document = document }
    public static func accepts(_ document: ResultDocument) -> Bool { document.has("backup", "discards_writes") }
}

/// A restore that the cluster has checked, but that has changed nothing yet.
public struct Restore: Sendable {
    /// What ``run(progress:)`` will do, even if another backup finishes or the disk fills up meanwhile.
    public let plan: RestorePlan
    fileprivate let client: ClusterClient
    fileprivate let request: BackupRestoreRequest

    /// Replaces the data, and waits until the app works. Once the download has finished, cancelling the task does not stop it.
    ///
    /// - Returns: The ID of the backup that has the state before the restore; nil if none was made, or if it lacks a volume.
    /// - Throws: `StellarError` if the restore has failed, or if the app does not work afterwards.
    @discardableResult
    public func run(progress: @escaping ClusterClient.BackupProgressHandler = { _ in }) async throws -> String? {
        var request = request
        request.at = plan.backup
        request.beforeDeploy = false
        request.discardCurrent = plan.deletesFirst
        return try await client.followBackup(progress) { try await $0.restore(request, $1) }.undoBackup.nonEmpty
    }
}

extension ClusterClient {
    /// Receives the progress of a backup or a restore, one event at a time and in order.
    public typealias BackupProgressHandler = @Sendable (BackupProgress) async -> Void

    /// Backs up an app, or with nil the whole cluster, to the location from `sctl backups setup`. Cancelling the task cancels it.
    ///
    /// - Throws: ``PartialBackupError`` if some parts could not be saved, and `StellarError` if no backup was made.
    @discardableResult
    public func backUp(
        _ app: String? = nil,
        progress: @escaping BackupProgressHandler = { _ in }
    ) async throws -> BackupSummary {
        var backup = BackupInfo()
        do {
            _ = try await followBackup(progress) { backups, show in
                try await backups.run(.with { $0.app = app ?? "" }) { message in
                    if message.hasBackup { backup = message.backup }
                    await show(message)
                }
            }
        } catch  where !backup.missing.isEmpty {
            throw PartialBackupError(backup: BackupSummary(json: backup), description: "\(error)")
        }
        return BackupSummary(json: backup)
    }

    /// Downloads all stored backups, and throws unless their checksums are right.
    public func verifyBackups(progress: @escaping BackupProgressHandler = { _ in }) async throws {
        _ = try await followBackup(progress) { try await $0.verify(.init(), $1) }
    }

    /// Plans the restore of `APP` or `APP.VOLUME`. Look at its ``Restore/plan``, and then call ``Restore/run(progress:)``.
    public func prepareRestore(of name: String, options: RestoreOptions = RestoreOptions()) async throws -> Restore {
        var request = BackupRestoreRequest()
        request.name = name
        switch options.source {
        case .latest: break
        case .at(let backup): request.at = backup
        case .beforeLastRestore: request.undo = true
        case .beforeLastDeploy: request.beforeDeploy = true
        }
        // An empty text would select the latest backup, or restore in place.
        guard options.source != .at(""), options.newName != "" else {
            throw StellarError(.invalidArgument, "the backup and the new name of a restore cannot be empty")
        }
        request.newName = options.newName ?? ""
        request.noBackup = !options.backsUpFirst
        request.discardCurrent = options.mayDeleteFirst
        request.withCode = options.includesCode
        request.images = options.isImagesOnly
        if let location = options.location {
            request.source.url = location.url
            request.source.password = location.password
            request.source.credentials = location.credentials
        }
        let results: BackupEvent = try await followBackup({ _ in }, { try await $0.planRestore(request, $1) })
        guard results.source == request.source.url else {
            throw StellarError(
                .failedPrecondition,
                "the cluster is too old to restore from another location; run: \(Remedy("cluster", "upgrade"))"
            )
        }
        return Restore(plan: RestorePlan(json: results.plan), client: self, request: request)
    }

    /// Returns the results that the events of a call have reported.
    fileprivate func followBackup(
        _ progress: @escaping BackupProgressHandler,
        _ body: (APIClient.Backups, (BackupEvent) async -> Void) async throws -> Void
    ) async throws -> BackupEvent {
        var (results, step) = (BackupEvent(), "")
        try await call { api in
            try await body(api.backups) { message in
                if !message.source.isEmpty { results.source = message.source }
                if message.hasPlan { results.plan = message.plan }
                if !message.undoBackup.isEmpty { results.undoBackup = message.undoBackup }
                for event in BackupProgress.all(in: message, after: &step) { await progress(event) }
            }
        }
        return results
    }
}
