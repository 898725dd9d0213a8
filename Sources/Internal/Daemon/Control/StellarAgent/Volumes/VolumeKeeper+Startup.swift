import StellarCore
import StellarPlanning
import StellarState
import StellarSystem

/// Keeps a former primary from taking writes after a reboot.
///
/// An operator may have promoted a copy while this node was down. So a primary that has copies is not used until this node has
/// synced its store, and with it the claims, with another node. Seeing that node in gossip is not enough.
///
/// An operator can end the wait, or limit it with `start_alone_after`. Neither changes a claim, so a promotion still wins once
/// this node learns of it, and the data here is then kept as diverged.
extension VolumeKeeper {
    /// How long a container's start waits for a sync with a node that is already reachable.
    private static let syncLimit = Duration.seconds(6)

    /// Returns whether this node has synced. Waits briefly if one of the volumes needs that and it is about to happen.
    func waitForClaims(of volumes: [VolumeID]) async -> Bool {
        guard !store.hasExchanged else { return true }
        let catalog = cache.volumeCatalog(of: volumes.first?.app)
        guard volumes.compactMap(catalog.primary).contains(where: needsConfirmation) else { return false }
        await store.waitForExchange(within: Self.syncLimit, clock: clock) { @Sendable [nodes] in
            await nodes.nodes().contains(where: \.isReachable)
        }
        return store.hasExchanged
    }

    /// Throws unless the primary may be used without a sync.
    func checkConfirmed(_ status: VolumeStatus) async throws {
        try await confirmIfInUse(status)
        guard needsConfirmation(status.claim) else { return }
        let volume = status.volume
        let outlook =
            waitLimit(of: volume).map { "It waits for up to \(GoDuration.format($0)) (standby.start_alone_after). " }
            ?? "Wait for another node. To limit this wait at an unattended site, set standby.start_alone_after. "
        throw VolumeUnavailable(
            message: "\(node) has not synced with another node since it started, so it cannot tell whether the copy of "
                + "volume \(volume) on \(nodesWithCopies(of: volume).joined(separator: " or ")) was promoted. "
                + outlook + "To start now, if no copy was promoted, run this on \(node): "
                + "\(Remedy("volumes", "promote", volume, "--node", node))"
        )
    }

    func confirm(_ volumes: [VolumeID], _ local: LocalVolumes, by requester: Requester) async throws {
        try await checkPrimaries(volumes, local, by: requester)
        confirmed.formUnion(volumes.compactMap(local.primary).map(\.claim.id))
    }

    /// If only the daemon has restarted, its containers never stopped writing, and they may be restarted and updated as before.
    func confirmVolumesInUse() async throws {
        guard !store.hasExchanged else { return }
        for status in try await disk.volumes(of: nil) where status.role == .primary { try await confirmIfInUse(status) }
    }

    private func confirmIfInUse(_ status: VolumeStatus) async throws {
        guard needsConfirmation(status.claim), try await !disk.users(of: [status.volume]).isEmpty else { return }
        confirmed.insert(status.claim.id)
    }

    private func needsConfirmation(_ claim: VolumeClaim) -> Bool {
        if let limit = waitLimit(of: claim.volume), clock.now - startTime >= limit { return false }
        return !confirmed.contains(claim.id) && !nodesWithCopies(of: claim.volume).isEmpty
    }

    private func waitLimit(of volume: VolumeID) -> Duration? {
        cache.current.apps[volume.app]?.standby(of: volume)?.startAloneAfter
    }

    private func nodesWithCopies(of volume: VolumeID) -> [String] {
        let catalog = cache.volumeCatalog(of: volume.app)
        return store.volumes(of: volume.app).filter {
            $0.id == volume && $0.node != node && $0.status.role != .diverged && !catalog.hasDiverged($0.status)
                && !store.isForgotten($0.node)
        }.map(\.node)
    }
}
