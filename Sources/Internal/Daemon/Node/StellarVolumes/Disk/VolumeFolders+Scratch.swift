import Glibc
package import StellarCore
package import StellarRuntime
import StellarSystem

/// The anonymous volumes of `sctl run`. They are in the staging area, so a daemon that has crashed deletes them at its start.
extension VolumeFolders {
    static let scratchPrefix: String = "run-"

    package func scratchMounts(
        of volumes: [Volume],
        for container: ContainerID,
        root: LayeredRoot?,
        owner: ImageUser,
        isMapped: Bool
    ) throws(StellarError) -> [StellarCore.Mount] {
        var mounts: [StellarCore.Mount] = []
        for (index, volume) in volumes.enumerated() {
            // The daemon trusts the files of the directory above, such as `trash.json`, so no container may mount that.
            let path: String = try stageScratch("volumes", token: "\(Self.scratchPrefix)\(container)") + "/\(index)"
            guard mkdir(path, 0o755) == 0 else { throw Disk.failure("create", path) }
            let image: LayeredRoot? = volume.copiesImage ? root : nil
            if try image?.copy(volume.destination, to: path) != true, chown(path, owner.uid, owner.gid) != 0 {
                throw Disk.failure("set the owner of", path)
            }
            try OwnerShift.shift(volume: path, UserMapping(container: "\(container)"), isMapped: isMapped)
            let options: [String] = ["rbind", "rprivate", volume.readOnly ? "ro" : "rw"]
            mounts.append(StellarCore.Mount(source: path, destination: volume.destination, options: options))
        }
        return mounts
    }

    /// Deletes a removed container's scratch volumes, if it had any.
    package func removeScratch(of container: ContainerID) async throws {
        let path: String = "\(staging)/\(Self.scratchPrefix)\(container)"
        if Self.isDirectory(path) { try await Self.remove([path]) }
    }
}
