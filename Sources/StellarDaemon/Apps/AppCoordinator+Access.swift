import StellarAgent
import StellarCore
import StellarState

/// Role checks for commands. They run under the app's lock, after the newest record was fetched from the other nodes.
extension AppCoordinator {
    /// Checks that the requester may replace or delete an app, including one that an admin is still deploying.
    ///
    /// Replacing counts because a rollout can go back to the current revision, with whatever the new one wrote into its volumes.
    func checkAccess(toApp name: String) throws {
        let (requester, book, store) = (Requester.current, book.current, reconciler.store)
        guard !requester.isAdmin else { return }
        try requester.checkAccess(toExisting: book.apps[name])
        try requester.checkAccess(toExisting: store.notices(of: store.machines, book)[name]?.desired)
    }

    /// Checks that the requester may deploy `app` in place of the current revision, and may use the volumes that it would get.
    func checkDeploy(of app: App) throws {
        let requester = Requester.current
        guard !requester.isAdmin else { return }
        try requester.checkAccess(to: app)
        try checkAccess(toApp: app.name)
        for volume in reconciler.store.volumes()
        where volume.id.replica.app == app.name && app.service(named: volume.id.replica.service) != nil {
            try volume.checkAccess(by: requester)
        }
    }
}

extension App {
    /// Whether two revisions have the same services, apart from their numbers of replicas.
    func hasSameSpecs(as other: App) -> Bool {
        services.elementsEqual(other.services) { service, otherService in
            var scaled = service
            scaled.replicas = otherService.replicas
            return scaled == otherService
        }
    }
}
