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

    /// A write conflicts only if the rescheduler moves a replica at the same moment.
    private static let maximumAttempts = 3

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
        if desired.group != nil, !canStay, isUsed, target != NodeGroups.pending { next.group = target }
        let ports = await context.portsOpened(from: desired, to: next).map(\.message)
        return Relocation(
            group: next.group == desired.group ? nil : next.group,
            notes: next.groupChanges(since: desired, among: nodes).map { "\($0)." } + ports
        )
    }

    /// Records the app's new group, once its volumes have arrived.
    func finish(_ relocation: Relocation, of app: String) async throws {
        guard let group = relocation.group else { return }
        let command = AppCommand.changeGroup(app, group: group)
        try await context.witnesses.publishing(app) {
            try await context.withApp(app) {
                for _ in 0..<Self.maximumAttempts {
                    let placement = await context.scheduler.input(for: app)
                    guard case (let current?, let version) = try context.cache.current.basis(app) else { return }
                    let inputs = AppCommand.Inputs(
                        digests: [:],
                        placement: placement,
                        now: context.clock.unixSeconds,
                        isRestricted: current.isRestricted
                    )
                    let next = try command.apply(to: current, with: inputs)
                    if try await context.writer.write(next, for: command, after: version) != nil { return }
                }
                throw AppError(
                    .aborted,
                    "the data has moved, but \(app) changed meanwhile and keeps its group; see: sctl why \(app)"
                )
            }
        }
    }
}
