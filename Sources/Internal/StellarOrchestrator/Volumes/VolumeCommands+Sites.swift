import StellarCore
import StellarState

extension VolumeCommands {
    /// Throws if a node belongs to another site than the volume's app, whose replicas and ports would follow the data.
    ///
    /// - Parameter isRestore: also refuses a node that belongs to no site.
    func checkSite(of volume: VolumeID, allows node: String, isRestore: Bool = false) async throws {
        guard let site = context.cache.site(of: volume.app, among: await context.nodes()),
            isRestore ? !site.contains(node) : site.isForeign(node)
        else { return }
        throw AppError(
            .failedPrecondition,
            "nothing was changed, because volume \(volume) belongs to the site \(site.name), and \(node) does not. "
                + "Choose a node with the label \(Site.nodeLabel)=\(site.name) (see: \(Remedy("node", "list")))"
        )
    }
}
