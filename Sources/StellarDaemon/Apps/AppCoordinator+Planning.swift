import StellarAPI
import StellarAgent
import StellarCore
import StellarState

/// Lists the steps of a command without doing them.
extension AppCoordinator {
    func plan(_ request: ApplicationPlanRequest) async throws -> [ApplicationPlanStep] {
        let all = await nodes()
        let (previous, desired) = try await planned(request, all)
        let volumes = Dictionary(grouping: reconciler.store.volumes()) { $0.id.replica }
        let views = Dictionary(all.map { ($0.id, $0) }, uniquingKeysWith: { first, _ in first })
        return AppPlan(from: previous, to: desired).steps.map { step in
            var message = ApplicationPlanStep()
            message.slot = step.slot.id.description
            message.node = step.node
            message.action = step.action.rawValue
            var notes: [String] = []
            if let from = step.from { notes.append("it was on \(from)") }
            let own = (volumes[step.slot.id] ?? []).filter { $0.node == step.node }
            notes += own.compactMap { Self.note(on: $0.id, step, desired) }
            let left = (volumes[step.slot.id] ?? []).filter { $0.node == step.from && $0.id.isOfImage }
            notes += left.map { "it starts without the data of volume \($0.id)" }
            let node = views[step.node] ?? .unknown(step.node)
            if !node.isAvailable { notes.append(node.whatWaits) }
            message.note = notes.joined(separator: "; ")
            return message
        }
    }

    /// What becomes of a volume that its replica no longer has; nil where it has it.
    private static func note(on volume: VolumeID, _ step: AppPlan.Step, _ desired: DesiredApp?) -> String? {
        let service = desired?.app.service(named: volume.replica.service)
        guard !volume.isOfImage else { return service == nil ? "deletes volume \(volume)" : nil }
        let has = step.action != .remove && service?.volumes.contains { $0.name == volume.name } == true
        return has ? nil : "volume \(volume) stays, unused"
    }

    private func planned(
        _ request: ApplicationPlanRequest,
        _ all: [NodeView]
    ) async throws -> (DesiredApp?, DesiredApp?) {
        if request.hasCreate {
            let app = try await keepingScale(of: App(request: request.create), request.create.servicesWithoutReplicas).0
            await catchUp(app.name)
            let previous = book.current.apps[app.name]
            let input = await input(all, excluding: [], app: app.name)
            // A tag that was pushed again is a change. Without an answer, the images that run count.
            let known = previous?.images ?? [:]
            let digests =
                request.create.keepImages
                ? nil : try? await images(of: app.services, in: app.name, known: known) { _ in }
            return (previous, try Self.placed(app, from: previous, digests ?? known, input, 0))
        }
        if request.hasScale {
            let name = request.scale.name
            let selection = try Self.selection(name)
            await catchUp(selection.app)
            let previous = try book.current.desired(selection.app)
            let service = try Self.scaled(selection, of: previous, name)
            let input = await input(all, excluding: [], app: selection.app)
            let replicas = Int(clamping: request.scale.replicas)
            return (previous, try Self.scale(previous, service, to: replicas, input: input))
        }
        guard request.hasDelete else {
            throw AppError(.invalidArgument, "say what to plan: create, scale or delete")
        }
        let selection = try Self.selection(request.delete.name)
        await catchUp(selection.app)
        let previous = try book.current.desired(selection.app)
        guard let left = Self.without(selection, previous) else { throw AppError.notFound(request.delete.name) }
        return (previous, left)
    }
}
