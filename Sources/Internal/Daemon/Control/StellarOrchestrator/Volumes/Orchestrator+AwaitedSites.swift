import StellarCore
import StellarPlanning
package import StellarState
import StellarStore

extension AwaitedSite {
    /// Throws if a deploy would start a site without the data that a cluster restore has left in the backups.
    func checkIsRestored(_ app: App, catalog: VolumeCatalog) throws {
        let hasHostData: Bool = app.services.contains { !$0.dataFolders.isEmpty }
        guard hasHostData || !volumes.allSatisfy(catalog.exists) else { return }
        throw AppError(
            .failedPrecondition,
            "\(app.name) would start without its data, which is still in the backups. Restore it first: "
                + "\(Remedy("backups", "restore", app.name)). To start with empty data instead, deploy with "
                + "--allow empty-volumes"
        )
    }
}

extension Orchestrator {
    /// Stops waiting for the site of an app that is being removed, so that its backups can expire.
    ///
    /// - Returns: Whether that has removed the app, because it was not deployed.
    package func giveUpAwaitedSite(of app: String, by requester: Requester) async throws -> Bool {
        let desired: DesiredApp? = context.cache.current.apps[app]
        // Removing a half-restored app prepares another attempt.
        guard context.store.contains(app, in: Tables.awaitedSites), desired?.restore == nil else { return false }
        if desired == nil { try requester.requireAdmin(because: "the backups of \(app) would expire") }
        try await context.store.writeAndReplicate([Tables.awaitedSites.delete(app)])
        return desired == nil
    }
}
