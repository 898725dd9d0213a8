public import StellarPlatform

/// A volume's data on one node, as in `sctl volumes list`.
public struct VolumeSummary: ClusterResult {
    /// The state of a node's data.
    public enum Role: String, Sendable, Codable {
        /// The data that replicas use.
        case primary
        /// An earlier state of the primary.
        case copy
        /// Data that may contain writes that the primary lacks.
        case diverged
        /// The node should have the primary, but the data is not on its disk.
        case missing
        /// The primary is on a node that is down or cut off.
        case unreachable
        /// One of several primaries, after a network partition.
        case conflict
        /// The node creates the volume when its first replica starts.
        case new
    }

    /// Whether an app needs a volume.
    public enum Use: String, Sendable, Codable {
        /// A replica mounts the volume.
        case used
        /// Its service is stopped or scaled down.
        case stopped
        /// No service refers to it.
        case unused
        /// The connected node cannot tell yet.
        case unknown
    }

    /// The volume's full name: `APP.VOLUME` or `APP.SERVICE.REPLICA.VOLUME`.
    public var name: String { document["name"].text }
    /// The node's name.
    public var node: String { document["node"].text }
    /// The state of this node's data.
    public var role: Role { document["role"].word() ?? .unreachable }
    /// Whether the app needs the volume.
    public var use: Use { document["use"].word() ?? .unknown }
    /// The time of the newest data in a copy; nil for a primary.
    public var copyTime: Date? { document["updated_at"].date }
    /// The disk space in use; nil if it has not been measured.
    public var sizeBytes: UInt64? { document["size"].bytes }
    /// The ID of the last backup that has the volume; nil for a copy, or if no backup is known.
    public var lastBackupID: String? { document["last_backup"]["id"].string }
    /// When that backup started.
    public var lastBackupTime: Date? { document["last_backup"]["time"].date }

    public let document: ResultDocument
    public init(document: ResultDocument) { self.document = document }
    public static func accepts(_ document: ResultDocument) -> Bool { document.has("name", "role") }
}

/// Data in a node's trash, as in `sctl volumes list --trash`.
public struct TrashedVolume: ClusterResult {
    /// The volume's full name.
    public var name: String { document["name"].text }
    /// Identifies this data among the volume's items in the trash.
    public var item: String { document["item"].text }
    /// The node's name.
    public var node: String { document["node"].text }
    /// Whether the data was the primary when it was deleted, replaced or moved.
    public var wasPrimary: Bool { document["was_primary"].isTrue }
    /// Why it is in the trash.
    public var reason: String { document["reason"].text }
    /// When it was moved to the trash.
    public var trashTime: Date { document["trashed_at"].time }
    /// The time of its newest data.
    public var dataTime: Date { document["updated_at"].time }
    /// The disk space in use; nil if it has not been measured.
    public var sizeBytes: UInt64? { document["size"].bytes }

    public let document: ResultDocument
    public init(document: ResultDocument) { self.document = document }
    public static func accepts(_ document: ResultDocument) -> Bool { document.has("name", "item") }
}
