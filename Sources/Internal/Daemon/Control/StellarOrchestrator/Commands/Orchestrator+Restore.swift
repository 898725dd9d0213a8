package import StellarCore
package import StellarPlanning
import StellarState
import StellarSystem

extension Orchestrator {
    /// The nodes that respond, with their volumes of an app.
    package func placementInput(restoring app: App) async -> PlacementInput {
        var app = app
        // Look up the host paths of global services too.
        for index in app.services.indices { app.services[index].isGlobal = false }
        var input = await context.scheduler.input(for: app.name, spec: app)
        let usable = input.cordoned.union(input.nodes.map(\.id))
        input.unavailable.removeAll { !usable.contains($0.id) }
        input.homes = input.homes.filter { usable.contains($0.value) }
        return input
    }

    /// Checks an app's host names and ports against the other apps and the nodes.
    package func checkRestore(of desired: DesiredApp) async throws {
        try await CommandChecks(context: context).checkConflicts(of: desired.app, beside: context.cache.current)
        try await context.scheduler.checkPorts(of: desired, since: context.cache.current.apps[desired.app.name])
    }

    /// Returns why each service could not get its image, without pulling any. A registry that is down does not count.
    ///
    /// - Parameter saved: the images that the backup has.
    package func missingImages(of desired: DesiredApp, besides saved: Set<String>) async -> [String: String] {
        let placed = Set(desired.assignment.entries.map(\.slot.service))
        return await withTaskGroup(of: (String, String?).self) { [context] group in
            for service in desired.pinned.services where placed.contains(service.name) {
                for image in service.requiredImages where !saved.contains(image) {
                    group.addTask { (service.name, await ImageResolver(context: context).whyMissing(image)) }
                }
            }
            return await group.reduce(into: [:]) { $0[$1.0] = $0[$1.0] ?? $1.1 }
        }
    }

    /// Pulls an app's images on its nodes, and returns why each service cannot get its own.
    package func pullImages(of desired: DesiredApp) async throws -> [String: String] {
        try await context.scheduler.pullFailures(of: desired)
    }

    /// Runs `body` to its end even if the caller leaves. Only the daemon's shutdown cancels it.
    package func withoutInterruption(_ body: @escaping @Sendable () async throws -> Void) async throws {
        try await context.jobs.perform(body)
    }
}
