import StellarCore
import StellarPlanning
import StellarState

extension VolumeKeeper {
    /// Records in each primary where the app mounts it, so that a deploy can notice another path after the app was deleted.
    func recordMounts(of app: String, _ local: inout LocalVolumes) async {
        guard let spec = cache.current.apps[app]?.app else { return }
        for var status in local.statuses.keys.sorted().compactMap(local.primary) {
            let mounts: [VolumeMount] = spec.mounts(of: status.volume, after: status.mounts)
            guard mounts != status.mounts else { continue }
            status.mounts = mounts
            // A full disk must not keep a container from starting. The background check tries again.
            try? await write(status, &local)
        }
    }
}
