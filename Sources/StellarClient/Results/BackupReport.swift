public import StellarPlatform

/// A cluster's backups and the state of their schedule, as in `sctl backups list`.
public struct BackupReport: ClusterResult {
    /// The state of scheduled backups. If several failures apply, it is the first of them.
    public enum State: String, Sendable, Codable {
        /// Nothing has failed, and no backup is overdue.
        case ok
        /// The cluster makes no scheduled backups.
        case off
        /// Backups are paused, because the cluster's keys were rotated.
        case paused
        /// The stored backups are damaged.
        case damaged
        /// The last backup failed.
        case failed
        /// A complete backup is more than 12 hours late.
        case overdue
        /// Old backups could not be deleted or read back.
        case maintenanceFailed = "maintenance_failed"
        /// The cluster is newer than this client.
        case unknown
    }

    /// The backups, oldest first.
    public var backups: [BackupSummary] { document["items"].results() }
    /// The state of scheduled backups.
    public var state: State { document["state"].word() ?? .unknown }
    /// When the last complete backup started; nil if there is none, or scheduled backups are off.
    public var lastSuccessTime: Date? { document["last_success"].date }
    /// Where the backups are stored.
    public var location: String { document["location"].text }
    /// The schedule in cron syntax, in UTC.
    public var schedule: String { document["schedule"].text }
    /// Messages about data that is not backed up, and about the last failure.
    public var warnings: [String] { document["warnings"].strings }

    public let document: ResultDocument
    public init(document: ResultDocument) { self.document = document }
    public static func accepts(_ document: ResultDocument) -> Bool { document.has("items", "state") }
}

/// One backup.
public struct BackupSummary: ClusterResult {
    /// What a backup covers.
    public enum Status: String, Sendable, Codable {
        /// It is of the whole cluster, and every part succeeded.
        case complete
        /// Some data could not be saved.
        case partial
        /// It has all of one app.
        case oneApp = "one_app"
        /// It has the data that a restore replaced.
        case beforeRestore = "before_restore"
        /// A node made it after being replaced or removed.
        case abandoned
        /// A copy of a node's disk made it.
        case otherMachine = "other_machine"
    }

    /// A piece of data in a backup.
    public struct Part: ClusterResult {
        /// The kinds of data in a backup.
        public enum Contents: String, Sendable, Codable {
            /// The files of a volume.
            case volume
            /// The output of a service's dump command.
            case dump
            /// A directory of a node.
            case hostPath = "host_path"
        }

        /// What the part has; nil if the cluster is newer than this client.
        public var contents: Contents? { Contents(rawValue: kind) }
        /// The ``contents`` as text.
        public var kind: String { document["kind"].text }
        /// The volume, the replica that made the dump, or `NODE:/PATH`.
        public var name: String { document["name"].text }
        /// Its size before compression and deduplication.
        public var sizeBytes: UInt64 { document["size"].bytes ?? 0 }

        public let document: ResultDocument
        public init(document: ResultDocument) { self.document = document }
        public static func accepts(_ document: ResultDocument) -> Bool { document.has("kind", "name") }
    }

    /// Identifies the backup.
    public var id: String { document["id"].text }
    /// When it started.
    public var time: Date { document["time"].time }
    /// Whether the backup is complete, partial or of one app.
    public var status: Status { document["status"].word() ?? .partial }
    /// The apps that can be restored from it.
    public var apps: [String] { document["apps"].strings }
    /// The size of its data before compression and deduplication.
    public var sizeBytes: UInt64 { document["size"].bytes ?? 0 }
    /// The data that it has.
    public var parts: [Part] { document["parts"].results() }
    /// The data that could not be saved, such as `volume shop.db`.
    public var missing: [String] { document["missing"].strings }
    /// The data that was left out on purpose, with the reason.
    public var omitted: [String] { document["omitted"].strings }

    public let document: ResultDocument
    public init(document: ResultDocument) { self.document = document }
    public static func accepts(_ document: ResultDocument) -> Bool { document.has("id", "time", "status") }
}
