import StellarAPI
import StellarCore
import StellarOrchestrator
import StellarState

extension Orchestrator {
    /// Returns the steps that a command would take, for `--dry-run`.
    func plan(_ request: ApplicationPlanRequest) async throws -> [ApplicationPlanStep] {
        let all = await context.nodes()
        let (previous, desired) = try await commands.dryRun(
            AppCommand(request),
            allowsEmptyVolumes: request.create.allowEmptyVolumes
        )
        let catalog = context.cache.volumeCatalog(of: (desired ?? previous)?.app.name)
        let before = Dictionary(uniqueKeysWithValues: previous?.volumeUsers ?? [])
        let after = Dictionary(uniqueKeysWithValues: desired?.volumeUsers ?? [])
        let used = Set(after.values.joined())
        let views = Dictionary(all.map { ($0.id, $0) }, uniquingKeysWith: { first, _ in first })
        return AppPlan(from: previous, to: desired).steps.map { step in
            var message = ApplicationPlanStep()
            message.slot = step.slot.id.description
            message.node = step.node
            message.action = step.action.rawValue
            var notes: [String] = []
            if let from = step.from { notes.append("it was on \(from)") }
            notes += (before[step.slot.id] ?? []).filter { catalog.exists($0) && !used.contains($0) }
                .map { "volume \($0) stays, unused" }
            notes += (after[step.slot.id] ?? []).filter { !catalog.exists($0) }.map { "creates empty volume \($0)" }
            let node = views[step.node] ?? .unknown(step.node)
            if !node.isAvailable { notes.append(node.whatWaits) }
            message.note = notes.joined(separator: "; ")
            return message
        }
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
