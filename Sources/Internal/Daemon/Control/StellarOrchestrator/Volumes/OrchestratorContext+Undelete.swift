import StellarCore
import StellarPlanning
import StellarState
import StellarStore

extension OrchestratorContext {
    /// Of a removed app's deleted volumes, those that were deleted before the app, if any others were deleted with it.
    ///
    /// This compares the store's stamps, which follow the order of the commands even if the nodes' clocks differ.
    func volumesDeletedEarlier(than app: String, among deleted: Set<VolumeID>) -> Set<VolumeID> {
        guard let removal = store.entry(app, in: Tables.apps), removal.value == nil else { return [] }
        let later: [VolumeID] = store.rows(in: Tables.volumeClaims)
            .filter { $0.value.node == nil && $0.stamp > removal.stamp }.map(\.value.volume)
        return deleted.isDisjoint(with: later) ? [] : deleted.subtracting(later)
    }
}
