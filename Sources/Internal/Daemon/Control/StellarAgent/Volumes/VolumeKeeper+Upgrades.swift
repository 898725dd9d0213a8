import StellarCore
import StellarPlanning
import StellarState
import StellarSystem

// Finds out whether a new image has written to a volume, in which case a failed deploy is not rolled back.
extension VolumeKeeper {
    /// Notes the time if `service` is about to start with a new image, and forgets the upgrades of earlier deploys.
    func recordUpgrade(by service: Service, in status: VolumeStatus, _ local: inout LocalVolumes) async throws {
        guard let desired = cache.current.apps[status.volume.app] else { return }
        let current = desired.pinned.services.compactMap(desired.downgrade)
        var upgrades = status.upgrades.filter { current.contains($0.key) }
        let old = service.isPulled ? desired.downgrade(of: service) : nil
        // The clock rounds down, and the deploy may have just changed the project's files.
        if let old, upgrades[old] == nil { upgrades[old] = .init(since: clock.unixMilliseconds + 1) }
        var next = status
        next.upgrades = upgrades
        guard next != status else { return }
        // A full disk must not keep the old image from starting.
        do { try await write(next, &local) } catch  where old == nil {}
    }

    func findWrites(to volumes: [VolumeID], _ local: inout LocalVolumes) async throws {
        for var status in volumes.compactMap(local.primary) {
            for (image, upgrade) in status.upgrades where upgrade.hasWritten != true {
                let hasWritten = try await disk.isModified(status.volume, since: upgrade.since)
                status.upgrades[image]?.hasWritten = hasWritten
            }
            if status != local.primary(status.volume) { try await write(status, &local) }
        }
        // The caller reads the answer from the store, so it must know if that cannot be written.
        try await publish(volumes[0].app, local)
    }
}
