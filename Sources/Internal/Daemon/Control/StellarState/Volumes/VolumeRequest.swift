package import StellarCore
package import StellarPlanning

/// Asks a node to do something with the volumes on its disk.
package struct VolumeRequest: StoredValue {
    package enum Action: Sendable, Hashable, Codable {
        // Actions that users request.

        /// Creates empty volumes, which must not exist yet.
        case create
        /// Moves the node's data of the volumes to the node's trash. If that data is the primary, the volume itself is
        /// deleted. Unless the deletion is permanent, it fails if the disk is too full to keep a trash.
        case delete(isPermanent: Bool)
        /// Permanently deletes the volumes' data in the node's trash.
        case purge
        case rename(to: VolumeID)
        /// Makes the node's copy or diverged data the volume's primary.
        case promote
        /// Lets containers use the node's primaries although it has not synced with another node since it started.
        case confirm
        /// Replaces the volume's primary with an empty directory on the node.
        case reset
        /// Restores an item from the node's trash as each volume's primary. Several need the feature level 2.
        case undelete(item: String, others: [String]? = nil)
        /// Creates or updates copies on another node.
        case copy(to: String)
        /// Transfers the volumes' data to another node, which then holds their primaries.
        case move(to: String)

        // Internal actions, which the node with the primary sends to the target node of a copy or move.

        /// Checks that the node's data may be replaced, and lets the transfer write to a staging directory.
        case prepare(VolumeTransfer)
        /// Replaces the node's copies with the staged data.
        case commit(VolumeTransfer)
        /// Ends a transfer that sent nothing: the node's copies get their new statuses, and keep their data. Each status names
        /// that data in ``VolumeStatus/snapshot``. It is only sent to a node that has reported the digest of its copies.
        case renew(VolumeTransfer)
        case discard(token: String)
        /// Completes a move: the node turns its copies into primaries, as the claims in ``VolumeRequest/known`` specify.
        case accept
        /// Updates ``VolumeStatus/isUnchanged``. The node that runs a deploy sends this to the primary's node.
        case inspect
        /// Updates ``VolumeStatus/upgrades``, before a failed deploy is rolled back.
        case findWrites
        /// Adds a step that has just succeeded to ``VolumeStatus/steps``.
        case record(step: StepLog.Step)
        /// Adds a seed from an image that the node has pulled, and creates the volume if it is new. No data changes yet.
        case add(seed: StoredSeed)

        /// Whether the action is a step between nodes, which users may not request directly.
        package var isInternal: Bool {
            switch self {
            case .prepare, .commit, .renew, .discard, .accept, .inspect, .findWrites, .record, .add: true
            case .create, .delete, .purge, .rename, .promote, .confirm, .reset, .undelete, .copy, .move: false
            }
        }
    }

    package static let maximumVolumes = 1000

    package var action: Action
    /// The volumes to act on. They must all belong to the same app.
    package var volumes: [VolumeID]
    /// The volume claims that the sender knows for the app. They are included because the receiving node may not have them
    /// all yet.
    package var known: VolumeCatalog

    package init(_ action: Action, _ volumes: [VolumeID], known: VolumeCatalog) {
        self.action = action
        self.volumes = volumes
        self.known = known
    }

    /// Validates a request received from another node, and throws InvalidArgument if it is malformed.
    ///
    /// - Returns: the name of the app that the volumes belong to.
    package func validatedApp() throws(StellarError) -> String {
        var named = volumes + known.volumes
        var isValid = (1...Self.maximumVolumes).contains(volumes.count) && Set(volumes).count == volumes.count
        switch action {
        case .rename(let target):
            named.append(target)
            isValid = isValid && volumes.count == 1
        case .undelete(let item, let others):
            let items: [String] = [item] + (others ?? [])
            isValid = isValid && volumes.count == items.count && items.allSatisfy(VolumeTransfer.isToken)
        case .discard(let token): isValid = isValid && VolumeTransfer.isToken(token)
        case .prepare(let transfer), .commit(let transfer), .renew(let transfer):
            isValid =
                isValid && VolumeTransfer.isToken(transfer.token) && transfer.copies.map(\.volume) == volumes
                && transfer.copies.allSatisfy { $0.role == .copy && $0.handover.isEmpty }
        case .add(let seed): isValid = isValid && volumes == [seed.volume]
        case .create, .delete, .purge, .promote, .confirm, .reset, .copy, .move, .accept, .inspect, .findWrites,
            .record:
            break
        }
        guard isValid, Set(named.map(\.app)).count == 1 else {
            throw StellarError(.invalidArgument, "invalid volume request")
        }
        return volumes[0].app
    }
}

/// One transfer of a group of volumes to another node, which creates or updates that node's copies.
package struct VolumeTransfer: Sendable, Hashable, Codable {
    /// A random number that names the staging directories.
    package var token: String
    /// The status that the target node records for each copy when the transfer is committed.
    package var copies: [VolumeStatus]

    package init(token: String, copies: [VolumeStatus]) {
        self.token = token
        self.copies = copies
    }

    /// Adds the receiving node's name to an error from that node.
    package static func failure(of volume: String, to node: String, _ error: any Error) -> StellarError {
        let cause = StellarError(of: error)
        var failure = StellarError(cause.code, "cannot copy volume \(volume) to \(node): \(cause.message)")
        failure.remoteNode = node
        return failure
    }

    /// Whether the receiving node, rather than the sending one, has no room for a transfer.
    package static func isLackOfRoom(_ error: StellarError?, on node: String) -> Bool {
        error?.code == .resourceExhausted && error?.remoteNode == node
    }

    /// Whether a text is 16 hexadecimal digits, and therefore safe to use in a path.
    package static func isToken(_ text: String) -> Bool {
        text.utf8.count == 16 && text.utf8.allSatisfy { "0123456789abcdef".utf8.contains($0) }
    }
}

/// A progress report of a copy or move.
package struct VolumeProgress: StoredValue {
    package enum Step: String, Sendable, Hashable, Codable, CaseIterable {
        /// The target node is pulling the images of the replicas that use the volumes.
        case pulling
        /// The data is being copied while the replicas run.
        case copying
        case stopping
        /// The last changes are being sent. In a move, the replicas are stopped.
        case finishing
        /// All data of ``VolumeProgress/volume`` is on the target.
        case copied
        case starting
    }

    package var step: Step
    package var volume: VolumeID?
    /// The number of bytes of the volume that were sent so far.
    package var bytes: UInt64

    package init(_ step: Step, volume: VolumeID? = nil, bytes: UInt64 = 0) {
        self.step = step
        self.volume = volume
        self.bytes = bytes
    }
}

package typealias VolumeProgressHandler = @Sendable (VolumeProgress) -> Void
