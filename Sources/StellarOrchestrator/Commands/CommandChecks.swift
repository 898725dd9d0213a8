import StellarCore
import StellarState

/// Checks a command against the requester's role and against the other apps.
struct CommandChecks {
    let context: OrchestratorContext

    /// Checks the privileges of the specs involved. The API layer has already checked that the role may call the method.
    func checkAccess(for command: AppCommand) throws {
        let requester = Requester.current
        guard !requester.isAdmin else { return }
        let (cache, store) = (context.cache.current, context.store)
        let current = cache.apps[command.app]
        switch command {
        case .scale, .stop, .start: return
        case .rollout: return try requester.checkAccess(toExisting: current)
        case .addReplica(let id, let service, _):
            return try requester.checkAccess(to: App(name: id.app, services: [service]))
        case .deploy, .update, .rollback, .delete: break
        }
        let spec = command.spec(given: current)
        if let spec { try requester.checkAccess(to: spec) }
        // Replacing a privileged app counts too: a rollback would run it on whatever the new revision wrote to its volumes.
        try requester.checkAccess(toExisting: current)
        if let deploying = store.pendingCommands(on: store.machines, cache)[command.app]?.command.spec(given: current) {
            try requester.checkAccess(to: deploying)
        }
        for volume in store.volumes()
        where volume.id.replica.app == command.app && spec?.service(named: volume.id.replica.service) != nil {
            try volume.checkAccess(by: requester)
        }
    }

    /// Checks that no other app has the spec's hosts or ports, and that the proxy accepts its settings.
    func checkConflicts(of app: App) async throws {
        if let (host, holder) = ProxyRoutes.holder(of: app, among: context.cache.current.apps.values) {
            throw AppError(
                .alreadyExists,
                "host \(host) is served by app \(holder); use another one, or change that app"
            )
        }
        if let place = ProxyRoutes.placeWithTwoSettings(of: app) {
            throw AppError(
                .invalidArgument,
                "the endpoints of \(place) differ in their config; give them the same, or different paths"
            )
        }
        try await context.environment.checkProxySettings(of: app)
        let others = context.cache.current.apps.values
        if let objection = PortTable.objection(to: app, among: others, front: context.environment.proxyPorts) {
            throw AppError(.alreadyExists, objection)
        }
    }
}

extension App {
    /// Whether two revisions have the same services, apart from their replica counts.
    func hasSameSpecs(as other: App) -> Bool {
        services.elementsEqual(other.services) { service, otherService in
            var scaled = service
            scaled.replicas = otherService.replicas
            return scaled == otherService
        }
    }
}
