package import StellarCore
import StellarState
import StellarSystem

extension VolumeCommands {
    /// The volume that a name stands for, and the node of its primary. Throws unless that primary is usable.
    package func primary(named name: String) async throws -> (volume: VolumeID, node: String) {
        let report = try await report(named: name)
        guard report.condition == .ready, let home = report.primary?.node else {
            throw AppError(.unavailable, report.problem(now: context.clock.unixSeconds) ?? "")
        }
        return (report.volume, home)
    }

    /// Finds out which seeded volumes the containers have written to, before a deploy of `app` relies on that.
    func inspectSeededVolumes(of app: App) async throws {
        let specs: [App] =
            context.cache.current.apps[app.name].map { $0.specs + [app] }
            ?? [App(name: app.name, services: context.store.formerServices(of: app.name, isDeleted: true))]
        let flagged = context.store.unchangedVolumes(of: app.name).map { VolumeID(app: app.name, name: $0) }
        guard let volumes = Set(specs.flatMap(\.seededVolumes.keys) + flagged).sorted().nonEmpty else { return }
        let homes = context.cache.volumeCatalog(of: app.name).homes
        // The deploy itself reports a node that is away.
        for node in Set(volumes.compactMap { homes[$0] }).intersection(await context.nodes().availableIDs).sorted() {
            try await perform(.inspect, volumes.filter { homes[$0] == node }, on: node) { _ in }
        }
    }
}
