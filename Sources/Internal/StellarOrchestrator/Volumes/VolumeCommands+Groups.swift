import StellarCore
import StellarState
import StellarSystem

extension VolumeCommands {
    /// The effects of a volume move or promotion on the app's group and public ports.
    struct Relocation {
        /// The app's new group; nil if it keeps its own.
        var group: String?
        /// The new group and the ports that become public, for the user to confirm.
        var notes: [String] = []
    }

    /// The whole app follows its data to another group if all nodes of its own are down or draining.
    func relocation(of volumes: [VolumeID], to node: String) async -> Relocation {
        guard let app = volumes.first?.app, let desired = context.cache.current.apps[app] else { return Relocation() }
        let nodes = await context.nodes()
        var next = desired.moving(volumes, to: node)
        let canStay = nodes.contains {
            $0.labels.group == desired.group && $0.isAvailable && context.store.schedule(of: $0.id) != .draining
        }
        let target = context.store.group(of: node)
        let isUsed = volumes.contains { !desired.app.services(using: $0).isEmpty }
        if !canStay, isUsed, target != NodeGroups.pending { next.group = target }
        if next.group != desired.group {
            next = next.changingGroup(to: target, await context.scheduler.input(moving: app, nodes: nodes))
                .moving(volumes, to: node)
        }
        let ports = await context.portNotes(moving: desired, to: next)
        return Relocation(
            group: next.group == desired.group ? nil : next.group,
            notes: next.groupChanges(since: desired, among: nodes).map { "\($0)." } + ports
        )
    }

    /// Records the app's new group, once its volumes have arrived.
    func finish(_ relocation: Relocation, of app: String) async throws {
        guard let group = relocation.group else { return }
        try await context.witnesses.publishing(app) {
            try await context.withApp(app) {
                guard context.cache.current.apps[app] != nil else { return }
                do {
                    _ = try await context.writer.commit(ChangeRequest(.changeGroup(app, group: group), by: requester))
                } catch let error as AppError {
                    throw AppError(error.code, "the data has moved, but \(app) keeps its group: \(error.message)")
                }
            }
        }
    }
}
