import StellarCore
import StellarPlanning
import StellarState
import StellarStore
import StellarSystem

/// Copies or moves a group of volumes from this node, which has their primaries, to another node.
///
///     copy:  first pass ─▶ freeze the writers ─▶ capture locally ─▶ thaw ─▶ final pass ─▶ commit
///     move:  first pass ─▶ stop the writers ─▶ final pass ─▶ commit ─▶ hand over ─▶ the target accepts
///
/// A copy stops early if the target's data equals the volumes, either before the first pass or after it.
///
/// This node remains the primary until it records the handover on its disk. If anything fails before that, including a daemon
/// crash, the replicas start here again. After the handover, the replicas can start only on the target. No third node takes
/// part in the decision.
struct VolumeSender: Sendable {
    let reconciler: Reconciler
    let volumes: [VolumeID]
    let target: NodeView
    let requester: Requester
    let progress: VolumeProgressHandler

    private var keeper: VolumeKeeper { reconciler.volumes }
    private var app: String { volumes[0].app }

    /// Copies the volumes to the target node. This node keeps the primaries.
    ///
    /// - Returns: The store entries with the target node's volume statuses.
    func copy() async throws -> [StoreEntry] {
        try await staging { transfer in
            let (finished, isStaged): (VolumeTransfer, Bool) = try await keeper.disk.withCapture(
                of: volumes,
                token: transfer.token
            ) { capture in
                if let unchanged = try await finishedIfEqual(transfer) { return (unchanged, false) }
                _ = try await pass(transfer, isFinal: false)
                if let exact = try await finishedIfEqual(transfer) { return (exact, true) }
                let time = reconciler.clock.unixSeconds
                try await keeper.complete(capture, of: transfer.copies)
                return (transfer.finished(at: time, sizes: try await pass(transfer, isFinal: true)), true)
            }
            guard isStaged else { return try await call(.renew(keeper.saveSequenceNumbers(of: finished))) }
            return try await commit(finished)
        }
    }

    /// Moves the volumes to the target node, which gets the primaries.
    ///
    /// - Returns: The store entries with the target node's volume statuses.
    func move() async throws -> [StoreEntry] {
        let claims = try await staging { transfer in
            _ = try await pass(transfer, isFinal: false)
            await keeper.setLeaving(volumes, for: target.id)
            do {
                progress(VolumeProgress(.stopping))
                try await reconciler.stopUsers(of: volumes, because: "its volumes are moving to \(target.id)")
                let sizes = try await pass(transfer, isFinal: true)
                let finished = transfer.finished(at: reconciler.clock.unixSeconds, sizes: sizes)
                let entries = try await commit(finished)
                try? await reconciler.store.take(entries)
                try Task.checkCancellation()
                let claims = try await reconciler.queue.perform {
                    try await keeper.handOver(finished, to: target.id, by: requester)
                }
                await keeper.setLeaving(volumes, for: nil)
                return claims
            } catch {
                await keeper.setLeaving(volumes, for: nil)
                try? await reconciler.queue.perform { _ = await reconciler.reconcile(app, .noticed) { _ in } }
                throw error
            }
        }
        progress(VolumeProgress(.starting))
        // Ask the target to confirm that it now has the primaries. Send the new claims in the request itself, because this node
        // cannot publish them through the store if its disk is full.
        return try await reconciler.queue.perform {
            do {
                let entries = try await call(.accept, adding: claims)
                try? await reconciler.store.take(entries)
                await keeper.finishMove(of: volumes)
                return entries
            } catch {
                throw StellarError(
                    .unavailable,
                    "\(target.id) has all of the data and is now the primary, but did not confirm that: \(StellarError(of: error).message). "
                        + "The replicas will start there when it is reachable again (see: \(Remedy("why", app)))"
                )
            }
        }
    }

    /// Prepares a staging directory on the target, then calls `finish` to send the volumes and complete
    /// the transfer. If either step fails, asks the target to delete the staged data.
    private func staging<Result>(_ finish: (VolumeTransfer) async throws -> Result) async throws -> Result {
        let token = await keeper.newToken()
        let copies = try await keeper.primaries(volumes, by: requester).map { primary in
            var copy = primary.asPrimary(primary.claim)
            copy.role = .copy
            copy.snapshot = token
            copy.sequence &+= 1
            return copy
        }
        let transfer = VolumeTransfer(token: token, copies: copies)
        do {
            _ = try await call(.prepare(transfer))
            return try await finish(transfer)
        } catch {
            reconciler.queue.submit { _ = try? await call(.discard(token: token)) }
            throw error
        }
    }

    /// Sends each volume's changes to the target once. `isFinal` is true for the last pass, whose source does not change.
    ///
    /// - Returns: The size of each volume, in bytes.
    private func pass(_ transfer: VolumeTransfer, isFinal: Bool) async throws -> [UInt64] {
        var sizes: [UInt64] = []
        for volume in volumes {
            let step: VolumeProgress.Step = isFinal ? .finishing : .copying
            progress(VolumeProgress(step, volume: volume))
            let size = try await keeper.disk.send(volume, to: target, token: transfer.token, isFinal: isFinal) {
                progress(VolumeProgress(step, volume: volume, bytes: $0))
            }
            if isFinal { progress(VolumeProgress(.copied, volume: volume, bytes: size)) }
            sizes.append(size)
        }
        return sizes
    }

    /// Returns the finished transfer if the target has data that equals all of the volumes, at one instant.
    private func finishedIfEqual(_ transfer: VolumeTransfer) async throws -> VolumeTransfer? {
        let time: Int64 = reconciler.clock.unixSeconds
        var equal: VolumeTransfer = transfer
        var sizes: [UInt64] = []
        for (index, volume) in volumes.enumerated() {
            guard let data = try await keeper.disk.findEqualData(of: volume, on: target, token: transfer.token)
            else { return nil }
            equal.copies[index].snapshot = data.snapshot
            sizes.append(data.size)
        }
        for (volume, size) in zip(volumes, sizes) { progress(VolumeProgress(.copied, volume: volume, bytes: size)) }
        return equal.finished(at: time, sizes: sizes)
    }

    private func commit(_ transfer: VolumeTransfer) async throws -> [StoreEntry] {
        try await call(.commit(keeper.saveSequenceNumbers(of: transfer)))
    }

    private func call(_ action: VolumeRequest.Action, adding claims: [VolumeClaim] = []) async throws -> [StoreEntry] {
        var known = reconciler.cache.volumeCatalog(of: app)
        known.add(claims)
        if case .prepare(let transfer) = action { known.add(transfer.copies.map(\.claim)) }
        let request = VolumeRequest(action, volumes, known: known)
        return try await keeper.nodes.agent(of: target).perform(request, by: requester) { _ in }
    }
}

extension VolumeTransfer {
    fileprivate func finished(at time: Int64, sizes: [UInt64]) -> VolumeTransfer {
        var finished = self
        for (index, size) in sizes.enumerated() {
            finished.copies[index].updatedAt = time
            finished.copies[index].size = size
        }
        return finished
    }
}
