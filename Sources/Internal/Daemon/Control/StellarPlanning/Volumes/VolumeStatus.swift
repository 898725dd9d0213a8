package import StellarCore

/// Describes the data that one node has of a volume. It is stored on disk beside the data, and the node publishes it in the
/// store. Times are in seconds since 1970.
package struct VolumeStatus: StoredValue {
    package enum Role: String, Sendable, Hashable, Codable {
        /// The authoritative data, which replicas may use as long as its claim is not superseded.
        case primary
        /// An earlier state of the primary. A newer copy may replace it.
        case copy
        /// The data may contain writes that the primary lacks. Only an operator can replace or delete it, except as
        /// described in ``VolumeClaim/passedOver(_:)``.
        case diverged
    }

    /// Records whether a new image has written to the volume.
    package struct Upgrade: Sendable, Hashable, Codable {
        /// When the image first started, in milliseconds since 1970.
        package var since: Int64
        /// nil until the node has looked.
        package var hasWritten: Bool?

        package init(since: Int64) {
            self.since = since
        }
    }

    /// The last release that was deployed with the data.
    package struct LastUse: Sendable, Hashable, Codable {
        /// Its ``Release/ID/number``.
        package var version: Int
        /// A hash of its services that depend on the volume.
        package var code: String
    }

    /// The claim under which the data was last written.
    package var claim: VolumeClaim
    package var role: Role
    /// When the volume was created.
    package var createdAt: Int64
    /// For a copy or diverged data: the time up to which it contains the volume's writes. nil for a primary, and if it is unknown.
    package var updatedAt: Int64?
    /// For a copy: the ``VolumeTransfer/token`` of the transfer that wrote it.
    package var snapshot: String?
    /// Counts the copies made from the primary. If the primary's disk is restored from an old disk image, its number is
    /// lower than that of the copies, and the primary must not overwrite them.
    package var sequence: UInt64 = 0
    /// For a copy: its size in bytes.
    package var size: UInt64?
    /// The claims that transfer this node's primaries to another node in a move. They are saved on disk here before they are
    /// published, so that this node does not use the data as a primary again after a crash.
    package var handover: [VolumeClaim] = []
    /// Whether a service that requires the admin role has used the volume. The flag remains set after the app is deleted.
    package var needsAdmin = false
    /// Where services mount the volume. This remains after the app is deleted.
    @OmittedIfEmpty package var mounts: [VolumeMount] = []
    /// Whether no container had written to a seeded volume when it was last inspected; nil if it never was.
    package var isUnchanged: Bool?
    /// The upgrades of the last deploy, by the images that a rollback would return to.
    @OmittedIfEmpty package var upgrades: [String: Upgrade] = [:]
    /// For a primary: how long its containers were last frozen for a copy or a backup.
    package var lastFreezeMilliseconds: UInt32?
    /// Whether a restore has emptied the volume for a dump, and has not finished loading it.
    @OmittedIfEmpty package var awaitsDump = false
    /// The last release that the data fitted; nil until a deploy has finished with this data, and while one may migrate it.
    package var lastUse: LastUse?
    /// The choice that the seeds of the volume were uploaded with, for deploys that cannot reach its node.
    package var untracked: UntrackedFiles?
    private var stepLog: StepLog?
    /// Version 0.6 had no log, and set this on data that may be older than the app's release.
    private var rewind: String?

    /// What has run on the data. It is nil for a primary that is new, or from version 0.6, and so has had every step of the
    /// running release; see ``DesiredApp/inspecting(_:)``.
    package var steps: StepLog? {
        get { stepLog ?? (role == .primary && rewind == nil ? nil : StepLog()) }
        set { (stepLog, rewind) = (newValue, nil) }
    }

    package init(claim: VolumeClaim, role: Role, createdAt: Int64) {
        self.claim = claim
        self.role = role
        self.createdAt = createdAt
    }

    /// The status of data whose own status cannot be read. It counts as diverged, so an operator can export or promote it.
    package init(unidentified volume: VolumeID) {
        let claim = VolumeClaim(volume: volume, id: "", epoch: 0, generation: 0, node: nil)
        self.init(claim: claim, role: .diverged, createdAt: 0)
        needsAdmin = true
    }

    /// The status of data on which nothing is known to have run, for comparing it with a release.
    package init(blank volume: VolumeID) {
        self.init(unidentified: volume)
        steps = StepLog()
    }

    package var isUnidentified: Bool { claim.id.isEmpty }
    package var volume: VolumeID { claim.volume }

    /// Whether this is the data that `claim` names as the primary: either already the primary, or the copy that a move hands
    /// over to.
    package func fulfils(_ claim: VolumeClaim) -> Bool {
        switch role {
        case .primary: self.claim == claim
        case .copy: snapshot != nil && claim.node.map { self.claim.next(on: $0, snapshot: snapshot) } == claim
        case .diverged: false
        }
    }
}

extension VolumeStatus {
    /// Whether this data is the primary under the volume's current claim.
    package func isPrimary(under claim: VolumeClaim?) -> Bool { role == .primary && self.claim == claim }
}

/// Volume data in a node's trash, after it was replaced, moved away or deleted. It can be restored until ``retention``
/// expires.
package struct TrashedVolume: StoredValue {
    package enum Reason: String, Sendable, Hashable, Codable {
        case deleted, replaced, moved
    }

    /// How long data stays in the trash, unless the disk is nearly full.
    package static let retention = Duration.seconds(86_400)

    /// The id of this trash item: 16 hexadecimal digits.
    package var id: String
    package var status: VolumeStatus
    package var reason: Reason
    /// When the data was moved to the trash, in seconds since 1970.
    package var time: Int64

    package init(id: String, status: VolumeStatus, reason: Reason, time: Int64) {
        self.id = id
        self.status = status
        self.reason = reason
        self.time = time
    }

    /// Whether the data was the volume's primary until it was deleted, replaced or moved away.
    package var wasPrimary: Bool { status.role == .primary || !status.handover.isEmpty }

    /// Orders the items of one volume by their data. The time in the trash says little, because a delete trashes all copies.
    package func hasOlderData(than other: TrashedVolume) -> Bool {
        func rank(_ item: TrashedVolume) -> (UInt32, UInt32, Int, UInt64, Int64) {
            let status = item.status
            return (status.claim.epoch, status.claim.generation, item.wasPrimary ? 1 : 0, status.sequence, item.time)
        }
        return rank(self) < rank(other)
    }
}
