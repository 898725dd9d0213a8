package import StellarCore

/// Provides volumes to new containers.
package protocol VolumeMounter: Sendable {
    /// Prepares a service's volumes and returns their mounts. Blocking.
    ///
    /// - Parameters:
    ///   - root: The image's files; nil if the snapshotter does not expose them.
    ///   - others: The app's other containers on this node.
    func mounts(
        of service: Service,
        replica: ContainerID,
        root: LayeredRoot?,
        owner: ImageUser,
        others: [ContainerInfo]
    ) throws(StellarError) -> [StellarCore.Mount]

    /// Gives one container a new directory for each volume, with the image's files, and returns their mounts. Blocking.
    func scratchMounts(
        of volumes: [Volume],
        for container: ContainerID,
        root: LayeredRoot?,
        owner: ImageUser,
        isMapped: Bool
    ) throws(StellarError) -> [StellarCore.Mount]
}
