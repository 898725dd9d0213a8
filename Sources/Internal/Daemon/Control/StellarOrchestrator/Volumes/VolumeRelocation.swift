import StellarCore
import StellarPlanning
import StellarState
import StellarSystem

/// The effects of a volume move or promotion on the app's group and public ports.
struct VolumeRelocation: Sendable {
    private let app: String
    private let context: OrchestratorContext
    /// The app's new group; nil if it keeps its own.
    private var group: String?
    /// The new group and the ports that become public, for the user to confirm.
    private(set) var notes: [String] = []

    /// The whole app follows its data to another group if all nodes of its own are down or draining.
    init(of volumes: [VolumeID], to node: String, _ context: OrchestratorContext) async {
        let app: String = volumes[0].app
        self.app = app
        self.context = context
        guard let desired = context.cache.current.apps[app] else { return }
        let nodes: [NodeView] = await context.nodes()
        var next: DesiredApp = desired.moving(volumes, to: node)
        let canStay: Bool = nodes.contains {
            $0.labels.group == desired.group && $0.isAvailable && context.store.schedule(of: $0.id) != .draining
        }
        let target: String = context.store.group(of: node)
        let isUsed: Bool = volumes.contains { !desired.app.services(using: $0).isEmpty }
        if !canStay, isUsed, target != NodeGroups.pending { next.group = target }
        if next.group != desired.group {
            next = next.changingGroup(to: target, await context.scheduler.input(moving: app, nodes: nodes))
                .moving(volumes, to: node)
        }
        let ports: [String] = await context.portNotes(moving: desired, to: next)
        group = next.group == desired.group ? nil : next.group
        notes = next.groupChanges(since: desired, among: nodes).map { "\($0)." } + ports
    }

    /// Records the app's new group, once its volumes have arrived.
    func finish(by requester: Requester) async throws {
        guard let group else { return }
        try await context.witnesses.publishing(app) {
            try await context.withApp(app) {
                guard context.cache.current.apps[app] != nil else { return }
                do {
                    try await commit(ChangeRequest(.changeGroup(app, group: group), by: requester))
                } catch let error as AppError {
                    throw AppError(error.code, "the data has moved, but \(app) keeps its group: \(error.message)")
                }
            }
        }
    }

    private func commit(_ request: ChangeRequest) async throws {
        for _ in 0..<AppWriter.maximumAttempts {
            let change: PreparedChange = try await PreparedChange(withoutScheduling: request, context)
            let records: AppRecords? = try await context.writer.write(
                change.first,
                for: request.command,
                by: request.requester,
                after: change.snapshot.version
            )
            if records != nil { return }
        }
        throw AppError.tooManyConflicts(app)
    }
}
