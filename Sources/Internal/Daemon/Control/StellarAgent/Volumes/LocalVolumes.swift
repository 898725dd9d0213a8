import StellarCore
import StellarPlanning

/// One app's volumes on this node, and the claims that say which node has each volume's primary (the only copy that replicas
/// may use). This type decides the role of the local data: primary, copy or diverged.
///
///     primary ── handed over ──▶ copy ── a move ends here, or promote ──▶ primary
///        └───────── superseded by a promote or reset ─────────▶ diverged ◀── (also from copy)
struct LocalVolumes: Sendable {
    let node: String
    private(set) var statuses: [VolumeID: VolumeStatus]
    /// All known claims for the app's volumes: the claims in the cluster store, plus ``ownClaims``.
    private(set) var catalog: VolumeCatalog
    /// The volume claims that are recorded on this node's disk. The cluster store may be missing some of these claims.
    private(set) var ownClaims: [VolumeClaim]

    init(node: String, statuses: [VolumeStatus], trash: [TrashedVolume], catalog: VolumeCatalog) {
        self.node = node
        self.statuses = Dictionary(statuses.map { ($0.volume, $0) }) { first, _ in first }
        ownClaims =
            statuses.filter { !$0.isUnidentified }.map(\.claim) + (statuses + trash.map(\.status)).flatMap(\.handover)
        self.catalog = catalog
        self.catalog.add(ownClaims)
    }

    /// Updates this in-memory view after `status` has been written to disk.
    mutating func update(_ status: VolumeStatus) {
        statuses[status.volume] = status
        ownClaims += [status.claim] + status.handover
        catalog.add([status.claim] + status.handover)
    }

    mutating func remove(_ volume: VolumeID) { statuses[volume] = nil }

    /// Finds the local volumes whose role (primary, copy or diverged) no longer matches the claims, and returns their corrected
    /// statuses for the caller to write to disk.
    ///
    /// - Parameter now: The current time, in seconds since 1970.
    func roleChanges(now: Int64) -> [VolumeStatus] {
        let handovers = statuses.values.flatMap(\.handover)
        return statuses.values.sorted { $0.volume < $1.volume }.compactMap { old in
            var status = old
            let primary = catalog.primary(of: old.volume)
            if old.role == .primary, !catalog.claims(of: old.volume).contains(old.claim) {
                // When several volumes move together, only the first volume's status records the handover. So search the
                // handovers of all volumes to tell whether this one was moved (now a copy) or superseded (now diverged).
                status.handover = handovers.filter {
                    $0.id == old.claim.id && $0.generation == old.claim.generation &+ 1
                }
                status.role = status.handover.isEmpty ? .diverged : .copy
                // A superseded primary may have been down for a long time, so the time of its last write is unknown.
                status.updatedAt = status.handover.isEmpty ? nil : now
            } else if old.role == .copy, let primary, primary.node == node, old.fulfils(primary) {
                status = old.asPrimary(primary)
            } else if old.role == .copy, catalog.hasDiverged(old) {
                status.role = .diverged
            }
            return status == old ? nil : status
        }
    }

    /// Returns the volume's status if this node has the primary, which is the only copy that replicas may use; otherwise nil.
    func primary(_ volume: VolumeID) -> VolumeStatus? {
        statuses[volume].flatMap { $0.isPrimary(under: catalog.primary(of: volume)) ? $0 : nil }
    }

    /// The volumes whose local data was, but no longer is, the undisputed primary. Containers that still use these volumes must
    /// be stopped.
    var fenced: [VolumeID] {
        statuses.values.filter { $0.role != .copy && !$0.isUnidentified && primary($0.volume) == nil }.map(\.volume)
            .sorted()
    }

    /// Returns this node's copy of the volume if it is newer than the data that the primary is sending. That happens when the
    /// primary's disk was restored from a snapshot.
    func copy(newerThan incoming: VolumeStatus) -> VolumeStatus? {
        guard let own = statuses[incoming.volume], own.role == .copy, own.claim.id == incoming.claim.id,
            catalog.primary(of: incoming.volume) == incoming.claim
        else { return nil }
        return own.sequence >= incoming.sequence ? own : nil
    }

    /// Throws unless a copy arriving from another node may overwrite this node's data of the same volume. Overwriting is safe
    /// only if the local data is an earlier copy of the same primary, or of the data that was promoted to it.
    func checkReplaceable(by incoming: VolumeStatus) throws(StellarError) {
        let volume = incoming.volume
        guard catalog.primary(of: volume) == incoming.claim else {
            throw StellarError(
                .aborted,
                "the primary of volume \(volume) has changed (see: \(Remedy("volumes", "list", volume)))"
            )
        }
        guard let own = statuses[volume], !incoming.claim.descends(from: own) else { return }
        guard own.role == .copy, own.claim.id == incoming.claim.id, own.sequence < incoming.sequence else {
            throw StellarError(
                .failedPrecondition,
                "\(node) has data for volume \(volume) that the primary may lack. "
                    + "To save it: \(Remedy("volumes", "export", volume, "--node", node)). "
                    + "Then delete it and try again: \(Remedy("volumes", "delete", volume, "--node", node))"
            )
        }
    }
}

extension VolumeStatus {
    /// This status for data from elsewhere, on which none of the app's steps is known to have run.
    var withoutPast: VolumeStatus {
        var status: VolumeStatus = self
        status.lastUse = nil
        status.steps = StepLog()
        return status
    }

    /// Returns the status that this data gets when it becomes the volume's primary under `claim`.
    func asPrimary(_ claim: VolumeClaim) -> VolumeStatus {
        var status = VolumeStatus(claim: claim, role: .primary, createdAt: createdAt)
        status.sequence = sequence
        status.needsAdmin = needsAdmin
        status.mounts = mounts
        status.lastUse = lastUse
        status.untracked = untracked
        // Data that changes its place may be of any time.
        status.steps = steps ?? StepLog()
        return status
    }
}
