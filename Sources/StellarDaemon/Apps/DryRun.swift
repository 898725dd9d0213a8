import StellarAPI
import StellarCore
import StellarOrchestrator
import StellarState

extension Orchestrator {
    /// Returns the steps that a command would take, for `--dry-run`.
    func plan(_ request: ApplicationPlanRequest) async throws -> [ApplicationPlanStep] {
        let all = await context.nodes()
        let (previous, desired) = try await commands.dryRun(AppCommand(request))
        let volumes = Dictionary(grouping: context.store.volumes()) { $0.id.replica }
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

    /// Describes what happens to a volume that its replica stops using; nil if the replica keeps it.
    private static func note(on volume: VolumeID, _ step: AppPlan.Step, _ desired: DesiredApp?) -> String? {
        let service = desired?.app.service(named: volume.replica.service)
        guard !volume.isOfImage else { return service == nil ? "deletes volume \(volume)" : nil }
        let has = step.action != .remove && service?.volumes.contains { $0.name == volume.name } == true
        return has ? nil : "volume \(volume) stays, unused"
    }
}

extension AppCommand {
    init(deploying spec: AppSpec, keepImages: Bool) {
        let services = spec.servicesWithoutReplicas
        self = keepImages ? .update(spec.app, keepingScaleOf: services) : .deploy(spec.app, keepingScaleOf: services)
    }

    fileprivate init(_ request: ApplicationPlanRequest) throws {
        if request.hasCreate {
            self.init(deploying: try AppSpec(request: request.create), keepImages: request.create.keepImages)
        } else if request.hasScale {
            self = .scale(request.scale.name, replicas: Int(clamping: request.scale.replicas))
        } else if request.hasDelete {
            self = .delete(request.delete.name)
        } else {
            throw AppError(.invalidArgument, "say what to plan: create, scale or delete")
        }
    }
}
