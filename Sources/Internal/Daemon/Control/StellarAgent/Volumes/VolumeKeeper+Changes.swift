package import StellarCore
package import StellarPlanning
package import StellarState
import StellarSystem

/// Volume operations that users and other nodes request. Replaced or deleted data goes to the trash, from where it can be
/// recovered. The exception is an outdated copy, which is deleted when a newer copy arrives.
extension VolumeKeeper {
    /// Applies `action` to `volumes`, which must belong to one app. Handles every action except copy and move, which need
    /// ``VolumeSender``.
    func edit(_ action: VolumeRequest.Action, _ volumes: [VolumeID], by requester: Requester) async throws {
        try await changing(volumes[0].app) { local in
            switch action {
            case .prepare(let transfer): return try await prepare(transfer, &local)
            case .commit(let transfer): return try await commit(transfer, &local)
            case .renew(let transfer): return try await renew(transfer, &local)
            case .discard(let token): return await discard(token)
            case .accept, .confirm: return try await confirm(volumes, local, by: requester)
            case .inspect: return try await inspect(volumes, &local)
            case .findWrites: return try await findWrites(to: volumes, &local)
            case .record(let step): return try await record(step, in: volumes, &local)
            case .add(let seed): return try await add(seed, &local)
            case .promote: return try await promote(volumes, &local, by: requester)
            case .purge: return try await emptyTrash(of: volumes, local, by: requester)
            default: try await checkUnused(volumes, local, by: requester)
            }
            for volume in volumes { try await edit(action, volume, &local, by: requester) }
        }
        try? await publishTrash()
    }

    private func edit(
        _ action: VolumeRequest.Action,
        _ volume: VolumeID,
        _ local: inout LocalVolumes,
        by requester: Requester
    ) async throws {
        let blank = newPrimary(volume, local)
        switch action {
        case .create:
            try checkAbsent(volume, local)
            try await install(.empty, as: blank, &local)
        case .reset:
            try await checkTrashKeeps(volume, local)
            try await install(.empty, as: blank.withoutPast, &local)
        case .undelete(let id, let others):
            let ids: [String] = [id] + (others ?? [])
            guard
                let item = try await disk.trashed().first(where: { $0.status.volume == volume && ids.contains($0.id) })
            else {
                throw StellarError(
                    .notFound,
                    "the data of \(volume) was not found in the trash on \(node) (see: \(Remedy("volumes", "list", "--trash", volume.app)))"
                )
            }
            try item.status.checkAccess(by: requester)
            try await checkTrashKeeps(volume, local)
            try await install(.trash(item: item.id), as: item.status.asPrimary(blank.claim), &local)
        case .delete(let isPermanent):
            if !isPermanent { try await checkTrashKeeps(volume, local) }
            try await delete(volume, &local)
        case .rename(let target):
            try checkAbsent(target, local)
            guard let old = local.primary(volume) else { throw await unavailable(volume, local) }
            var status = old.asPrimary(newClaim(target, local))
            status.handover = [tombstone(volume, local, renamedTo: target)]
            try await disk.install(.volume(volume), as: status, displaced: .none)
            local.remove(volume)
            local.update(status)
        case .promote, .purge, .confirm, .copy, .move, .prepare, .commit, .renew, .discard, .accept, .inspect,
            .findWrites, .record, .add:
            break
        }
    }

    /// Throws if this node's data of a volume would be purged as soon as it is in the trash. A standby copy is no loss.
    private func checkTrashKeeps(_ volume: VolumeID, _ local: LocalVolumes) async throws {
        guard let role = local.statuses[volume]?.role, role != .copy, await disk.isLowOnSpace() else { return }
        let place = role == .primary ? [] : ["--node", node]
        throw StellarError(
            .resourceExhausted,
            "the disk of \(node) is too full to keep volume \(volume) in the trash. Free some space, or delete the data "
                + "for good: \(Remedy(arguments: ["volumes", "delete", "\(volume)", "--purge"] + place))"
        )
    }

    private func emptyTrash(of volumes: [VolumeID], _ local: LocalVolumes, by requester: Requester) async throws {
        let items = try await disk.trashed().filter { volumes.contains($0.status.volume) }
        for item in items { try item.status.checkAccess(by: requester) }
        // An item may have the only record of a delete. On a full disk, `changing` publishes it once there is room.
        if let app = volumes.first?.app { try? await publish(app, local) }
        for item in items { try await disk.purge(item.id) }
    }

    private func promote(_ volumes: [VolumeID], _ local: inout LocalVolumes, by requester: Requester) async throws {
        try await checkUnused(volumes, local, by: requester)
        // Check every volume first, because a partial promotion would leave a replica's volumes on different nodes.
        let statuses = try volumes.map { volume in
            guard let status = local.statuses[volume] else { throw noData(volume) }
            return status.asPrimary(newClaim(volume, local).continuing(status))
        }
        for status in statuses { try await write(status, &local) }
    }

    private func delete(_ volume: VolumeID, _ local: inout LocalVolumes) async throws {
        let isHome = local.catalog.primary(of: volume)?.node == node
        guard var status = local.statuses[volume] else {
            guard isHome else { throw noData(volume) }
            return try await record([tombstone(volume, local)], of: volume.app)
        }
        // Refuse to delete a primary while another node also claims the volume. This node's claim would remain in the cluster,
        // with no data behind it.
        guard isHome || status.role != .primary else { throw await unavailable(volume, local) }
        if isHome, local.catalog.primary(of: volume).map(status.fulfils) == true {
            status.handover = [tombstone(volume, local)]
            status.role = .diverged
            status.updatedAt = clock.unixSeconds
            try await write(status, &local)
        }
        try await moveToTrash(status, .deleted, &local)
    }

    /// Replaces the data of a volume, for example from a backup. The restored data on this node becomes the volume's primary,
    /// even if the primary was missing or on another node.
    ///
    /// - Parameter stage: writes the new data to the staging directory with the given token.
    /// - Parameter size: the bytes that the data needs; 0 if that is unknown. `stage` is cancelled if the disk runs out of room.
    package func restore(
        _ volume: VolumeID,
        size: UInt64 = 0,
        by requester: Requester,
        stage: @escaping @Sendable (String) async throws -> Void
    ) async throws {
        try await operations.withLock(volume.app) {
            try await changing(volume.app) { try await checkUnused([volume], $0, by: requester) }
            let token = newToken()
            do {
                try await disk.withRoom(for: size, of: volume) { try await stage(token) }
                try await changing(volume.app) { local in
                    try await checkUnused([volume], local, by: requester)
                    try await install(.staged(token: token), as: replacement(of: volume, local).withoutPast, &local)
                }
            } catch {
                await disk.discardStaging(token: token)
                throw error
            }
            try? await publishTrash()
        }
    }

    /// Waits for the copies, moves and other operations on an app's volumes that are in progress.
    package func waitForOperations(of app: String) async throws { try await operations.withLock(app) {} }

    /// Makes data from a backup the primary of a volume, like ``restore(_:size:by:stage:)``, and returns the new claim.
    ///
    /// - Parameter known: the volume's claims, which may not have reached this node yet.
    /// - Parameter isNew: whether to fail if the volume exists.
    /// - Parameter original: the claim of a primary that stays, because it is the data that was backed up.
    /// - Parameter amend: adds what the backup knows to the new status.
    package func restore(
        _ volume: VolumeID,
        from source: VolumeSource,
        known: [VolumeClaim],
        isNew: Bool,
        keeping original: VolumeClaim?,
        by requester: Requester,
        amend: @Sendable (inout VolumeStatus) -> Void
    ) async throws -> VolumeClaim {
        try await record(known, of: volume.app)
        let claim = try await operations.withLock(volume.app) {
            try await changing(volume.app) { local in
                if isNew { try checkAbsent(volume, local) }
                if let original, local.primary(volume)?.claim == original { return original }
                try await checkUnused([volume], local, by: requester)
                var status = replacement(of: volume, local)
                amend(&status)
                try await install(source, as: status, &local)
                return status.claim
            }
        }
        try? await publishTrash()
        return claim
    }

    /// Permanently deletes this node's data of volumes, and their trash, to make room for a restore. Their claims stay, so
    /// they count as missing, and no replica starts on them.
    package func erase(_ volumes: [VolumeID], of app: String, by requester: Requester) async throws {
        try await operations.withLock(app) {
            try await changing(app) { local in
                try await checkUnused(volumes, local, by: requester)
                for status in volumes.compactMap({ local.statuses[$0] }) {
                    try await moveToTrash(status, .replaced, &local)
                }
                try await emptyTrash(of: volumes, local, by: requester)
            }
        }
        try? await publishTrash()
    }

    /// Records that the volumes of an app have got their dumps.
    package func finishLoading(_ volumes: [VolumeID], of app: String) async throws {
        try await changing(app) { local in
            for var status in volumes.compactMap(local.primary) where status.awaitsDump {
                status.awaitsDump = false
                try await write(status, &local)
            }
        }
    }

    /// The status for data that takes the place of a volume's primary, such that standby copies resume.
    private func replacement(of volume: VolumeID, _ local: LocalVolumes) -> VolumeStatus {
        if let primary = local.primary(volume) { return primary.asPrimary(primary.claim.next(on: node)) }
        var status = newPrimary(volume, local)
        if let other = local.catalog.primary(of: volume) {
            // This lets the copies of that primary go to the trash.
            status.claim = status.claim.continuing(VolumeStatus(claim: other, role: .copy, createdAt: 0))
        }
        return status
    }

    private func install(_ source: VolumeSource, as status: VolumeStatus, _ local: inout LocalVolumes) async throws {
        let displaced = local.statuses[status.volume].map { DisplacedData.trash(trashItem($0, .replaced)) }
        try await disk.install(source, as: status, displaced: displaced ?? .none)
        local.update(status)
    }

    /// Returns a claim that makes this node the volume's primary, for data that does not continue from the current primary. The
    /// claim has a higher epoch, so it supersedes the existing claims.
    ///
    /// If the volume is not known to exist, the epoch is not raised. Should an unreachable node have the volume after all, the
    /// two claims then conflict, and the new empty volume does not supersede the real data.
    private func newClaim(_ volume: VolumeID, _ local: LocalVolumes) -> VolumeClaim {
        let epoch = local.catalog.epoch(of: volume) &+ (local.catalog.exists(volume) ? 1 : 0)
        let id = newToken()
        confirmed.insert(id)
        return VolumeClaim(volume: volume, id: id, epoch: epoch, generation: 1, node: node)
    }

    /// Returns the status for a primary that is unrelated to any earlier data of the volume.
    func newPrimary(_ volume: VolumeID, _ local: LocalVolumes) -> VolumeStatus {
        VolumeStatus(claim: newClaim(volume, local), role: .primary, createdAt: clock.unixSeconds)
    }

    private func tombstone(_ volume: VolumeID, _ local: LocalVolumes, renamedTo target: VolumeID? = nil) -> VolumeClaim
    {
        var claim = newClaim(volume, local)
        claim.node = nil
        claim.renamedTo = target
        return claim
    }

    private func checkAbsent(_ volume: VolumeID, _ local: LocalVolumes) throws {
        guard local.catalog.exists(volume) || local.statuses[volume] != nil else { return }
        throw StellarError(
            .alreadyExists,
            "volume \(volume) already exists (see: \(Remedy("volumes", "list", volume)))"
        )
    }

    func checkUnused(_ volumes: [VolumeID], _ local: LocalVolumes, by requester: Requester) async throws {
        for volume in volumes { try local.statuses[volume]?.checkAccess(by: requester) }
        guard let user = try await disk.users(of: volumes).first else { return }
        let service = "\(user.app).\(user.service)"
        let remedy =
            user.isTemporary
            ? "Wait for \(Remedy("run", service)) to finish" : "Stop it first: \(Remedy("stop", service))"
        let names = volumes.map(\.description).joined(separator: ", ")
        throw StellarError(.failedPrecondition, "volume \(names) is in use by \(user) on \(node). \(remedy)")
    }

    func checkPrimaries(_ volumes: [VolumeID], _ local: LocalVolumes, by requester: Requester) async throws {
        for volume in volumes {
            guard let status = local.primary(volume) else { throw await unavailable(volume, local) }
            try status.checkAccess(by: requester)
        }
    }

    private func noData(_ volume: VolumeID) -> StellarError {
        StellarError(
            .notFound,
            "\(node) has no data for volume \(volume) (see: \(Remedy("volumes", "list", volume.app)))"
        )
    }

    // MARK: Imports

    /// Lets a client stage the data of a new volume. Returns the token of the transfer.
    package func beginImport(of volume: VolumeID) async throws -> String {
        try await changing(volume.app) { try checkAbsent(volume, $0) }
        if let earlier = incoming[volume] { await discard(earlier.token) }
        let token = newToken()
        incoming[volume] = (token, clock.now)
        return token
    }

    /// Creates the volume from its staged data.
    package func finishImport(of volume: VolumeID, token: String) async throws {
        try await changing(volume.app) { local in
            try checkIncoming(volume, token: token)
            try checkAbsent(volume, local)
            try await install(.staged(token: token), as: newPrimary(volume, local).withoutPast, &local)
            incoming[volume] = nil
        }
    }

    // MARK: Receiving copies

    private func prepare(_ transfer: VolumeTransfer, _ local: inout LocalVolumes) async throws {
        // The primary's number catches up as it makes copies for other nodes, so record now that this data is newer.
        for var own in transfer.copies.compactMap(local.copy(newerThan:)) {
            own.role = .diverged
            own.snapshot = nil
            try await write(own, &local)
        }
        let passedOver = transfer.copies.compactMap { copy in
            local.statuses[copy.volume].flatMap { copy.claim.passedOver($0) ? $0 : nil }
        }
        var remaining = local
        for own in passedOver { remaining.remove(own.volume) }
        for copy in transfer.copies { try remaining.checkReplaceable(by: copy) }
        // This cannot wait for the commit, because the new copy would then share files with the data in the trash.
        for own in passedOver {
            try await moveToTrash(own, .replaced, &local)
            events.add(
                .volumeTrashed,
                of: own.volume.app,
                "the diverged copy of \(own.volume) on \(node) was moved to the trash",
                fields: ["volume": "\(own.volume)"]
            )
        }
        for copy in transfer.copies {
            // Accept only one incoming transfer per volume. Discarding the earlier transfer also makes its commit fail, in case
            // that commit arrives late.
            if let earlier = incoming[copy.volume], earlier.token != transfer.token { await discard(earlier.token) }
            incoming[copy.volume] = (transfer.token, clock.now)
        }
    }

    /// Throws unless the transfer identified by `token` may write to the volume's staging directory. Also records the time, so
    /// that an active transfer is not discarded as abandoned.
    package func checkIncoming(_ volume: VolumeID, token: String) throws {
        guard incoming[volume]?.token == token else {
            throw StellarError(.aborted, "\(node) no longer expects this copy of volume \(volume); try again")
        }
        incoming[volume]?.time = clock.now
    }

    private func commit(_ transfer: VolumeTransfer, _ local: inout LocalVolumes) async throws {
        for copy in transfer.copies {
            try checkIncoming(copy.volume, token: transfer.token)
            try local.checkReplaceable(by: copy)
        }
        for copy in transfer.copies {
            let displaced: DisplacedData = local.statuses[copy.volume] == nil ? .none : .delete
            try await disk.install(.staged(token: transfer.token), as: copy, displaced: displaced)
            local.update(copy)
            incoming[copy.volume] = nil
        }
    }

    private func renew(_ transfer: VolumeTransfer, _ local: inout LocalVolumes) async throws {
        for copy in transfer.copies {
            try checkIncoming(copy.volume, token: transfer.token)
            try local.checkReplaceable(by: copy)
            guard let own = local.statuses[copy.volume], own.role == .copy, own.snapshot != nil,
                own.snapshot == copy.snapshot
            else {
                throw StellarError(.aborted, "the copy of volume \(copy.volume) on \(node) has changed; try again")
            }
        }
        for copy in transfer.copies {
            try await write(copy, &local)
            incoming[copy.volume] = nil
        }
    }

    package func discard(_ token: String) async {
        incoming = incoming.filter { $0.value.token != token }
        await disk.discardStaging(token: token)
    }

    // MARK: Sending copies

    /// Returns the statuses of `volumes`, after checking that this node has the primary of each volume.
    ///
    /// - Throws: if one of the volumes has its primary elsewhere.
    package func primaries(_ volumes: [VolumeID], by requester: Requester) async throws -> [VolumeStatus] {
        try await changing(volumes[0].app) { local in
            try await checkPrimaries(volumes, local, by: requester)
            return volumes.compactMap(local.primary)
        }
    }

    /// Saves each copy's sequence number in the status of its primary. Call this before the target commits the copies, so that
    /// a copy never has a higher number than its primary.
    ///
    /// - Returns: The transfer to commit. If a deploy has begun since it started, its copies may be of either version.
    func saveSequenceNumbers(of transfer: VolumeTransfer) async throws -> VolumeTransfer {
        try await changing(transfer.copies[0].volume.app) { local in
            var current = transfer
            for (index, copy) in transfer.copies.enumerated() {
                guard var status = local.primary(copy.volume) else { throw await unavailable(copy.volume, local) }
                status.sequence = copy.sequence
                try await write(status, &local)
                if status.lastUse?.code != copy.lastUse?.code { current.copies[index].lastUse = nil }
            }
            return current
        }
    }

    /// Completes a move: makes the copies that `transfer` sent to node `target` the primaries, and demotes the local data to
    /// copies. Once the first volume's status is on disk, the move cannot be undone.
    ///
    /// - Returns: The new claims, which name `target` as the primary's node.
    func handOver(_ transfer: VolumeTransfer, to target: String, by requester: Requester) async throws -> [VolumeClaim]
    {
        let volumes = transfer.copies.map(\.volume)
        return try await changing(volumes[0].app) { local in
            try await checkPrimaries(volumes, local, by: requester)
            try await checkUnused(volumes, local, by: requester)
            var first = transfer.copies[0]
            first.snapshot = nil
            first.handover = transfer.copies.map { $0.claim.next(on: target, snapshot: transfer.token) }
            try await write(first, &local)
            try? await settle(&local)
            return first.handover
        }
    }

    /// After the target of a move has accepted `volumes`, moves this node's old data to the trash (unless it is kept as a
    /// standby copy). Errors are ignored, because the background cleanup tries again.
    func finishMove(of volumes: [VolumeID]) async {
        try? await changing(volumes[0].app) { try await cleanUp(&$0, of: volumes[0].app, accepted: volumes) }
        try? await publishTrash()
    }
}
