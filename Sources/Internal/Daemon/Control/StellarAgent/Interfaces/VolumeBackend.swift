package import StellarCore
package import StellarPlanning
package import StellarState

/// Disk operations on this node's volumes. ``VolumeKeeper`` makes the decisions, and calls these methods to carry them out.
///
/// Every change is atomic, and is durable when the method returns. Data and its ``VolumeStatus`` always change together.
package protocol VolumeBackend: Sendable {
    /// A random id, stored next to the volumes, that identifies the disk. A different id means that the disk was replaced or is
    /// not mounted.
    func diskID() async throws -> String
    /// The statuses of the volumes of `app`, or of all apps if `app` is nil. Skips directories without a readable status.
    func volumes(of app: String?) async throws -> [VolumeStatus]
    /// Whether this disk ever had a volume with this ``VolumeClaim/id``, even if that volume is gone now.
    func hasEverHad(_ id: String) async throws -> Bool

    /// Replaces the status of an existing volume. This must work when the disk is full.
    func write(_ status: VolumeStatus) async throws
    /// Gives a volume new data and a new status. The volume need not exist yet.
    ///
    /// - Parameter displaced: What to do with the volume's existing data on this node.
    func install(_ source: VolumeSource, as status: VolumeStatus, displaced: DisplacedData) async throws
    /// Deletes the data that a transfer or restore has staged, if there is any.
    func discardStaging(token: String) async

    /// Merges an uploaded seed into a volume, unless that has been done. Returns the paths that kept their content.
    func apply(seed: String, to volume: VolumeID, _ policy: SeedMergePolicy) async throws -> [String]
    /// Whether a seed has been uploaded to a volume.
    func has(seed: String, in volume: VolumeID) async throws -> Bool
    /// Adds a seed from its image, which the node must have. Throws if it has a conflict that the user has not resolved.
    func add(_ seed: StoredSeed) async throws
    /// The choice that a volume remembers from the uploads of its seeds.
    func untrackedFiles(in volume: VolumeID) async throws -> UntrackedFiles?
    /// Whether a volume has nothing but the files of its seed.
    func isUnchanged(_ volume: VolumeID) async throws -> Bool
    /// Whether anything in a volume was created, written or deleted after a time, in milliseconds since 1970.
    func isModified(_ volume: VolumeID, since time: Int64) async throws -> Bool

    /// Moves a volume to the trash. This must work when the disk is full.
    func trash(_ item: TrashedVolume) async throws
    func trashed() async throws -> [TrashedVolume]
    /// Permanently deletes the trash item with the id `item`.
    func purge(_ item: String) async throws
    /// Whether the disk is so full that the trash should be emptied early.
    func isLowOnSpace() async -> Bool
    /// Runs `body`, which stages about `bytes` of data. Throws if the disk would reach its reserve, or does so meanwhile.
    func withRoom(
        for bytes: UInt64,
        of volume: VolumeID,
        _ body: @escaping @Sendable () async throws -> Void
    ) async throws

    /// The containers that mount any of these volumes and have a process, or are about to start one.
    func users(of volumes: [VolumeID]) async throws -> [ContainerID]
    /// Runs `body` while the processes of these containers are frozen (cgroup freezer). They are thawed after `limit` at the
    /// latest, even if the daemon dies or hangs.
    ///
    /// - Returns: how long they were frozen; nil if `body` did not finish in time.
    func whileFrozen(
        _ containers: [ContainerID],
        atMost limit: Duration,
        _ body: @escaping @Sendable () async throws -> Void
    ) async throws -> Duration?
    /// Tracks the changes to volumes while `body` runs. The final pass of the transfer `token` then sends the capture, which
    /// must be complete, instead of the live volumes.
    func withCapture<Result>(
        of volumes: [VolumeID],
        token: String,
        _ body: (any CaptureBackend) async throws -> Result
    ) async throws -> Result

    /// Looks for data on `node` that is known to equal the volume as it was when this call began. After the first pass of the
    /// transfer `token` that is the staged data, and before it the node's copy. It needs the transfer's capture.
    ///
    /// - Returns: nil if there is any doubt.
    func findEqualData(of volume: VolumeID, on node: NodeView, token: String) async throws -> EqualData?

    /// Copies a volume to the staging directory that `node` keeps for the transfer `token`. Only differences are sent.
    ///
    /// - Parameters:
    ///   - isFinal: False for the first pass, while containers may still write to the volume. True for the last pass, when
    ///     nothing writes, so that the staged data becomes an exact copy.
    ///   - progress: gets the number of bytes that this pass has sent so far.
    /// - Returns: the size of the volume in bytes.
    func send(
        _ volume: VolumeID,
        to node: NodeView,
        token: String,
        isFinal: Bool,
        progress: @escaping @Sendable (UInt64) -> Void
    ) async throws -> UInt64
}

/// Data on another node that equals a volume.
package struct EqualData: Sendable, Hashable {
    /// The token of the transfer that wrote it.
    package var snapshot: String
    /// The disk space that the volume uses, in bytes.
    package var size: UInt64

    package init(snapshot: String, size: UInt64) {
        self.snapshot = snapshot
        self.size = size
    }
}

/// A local copy of the files that have changed in a group of volumes since a first pass began to read them.
package protocol CaptureBackend: Sendable {
    /// Copies the changes while containers write. Returns false if there were none, so that the capture is complete.
    func converge() async throws -> Bool
    /// Copies the last changes. Nothing may write to the volumes meanwhile.
    func complete() async throws
}

/// The source of the data for a new or replaced volume.
package enum VolumeSource: Sendable, Hashable {
    /// An empty directory. When a container first mounts the volume, the image's files at the mount path are copied in.
    case empty
    /// The data that a transfer or restore has written to the volume's staging directory.
    case staged(token: String)
    /// The data of a ``TrashedVolume``, which is moved out of the trash.
    case trash(item: String)
    /// The data of another volume on this disk, for a rename. The source volume no longer exists afterwards.
    case volume(VolumeID)
}

/// The policy for a volume's old data when the volume is replaced.
package enum DisplacedData: Sendable, Hashable {
    /// The volume must have no existing data. If its directory exists, even without a readable status, the install fails.
    case none
    /// The existing data is an older copy of the new data, so it is deleted without going to the trash.
    case delete
    case trash(TrashedVolume)
}
