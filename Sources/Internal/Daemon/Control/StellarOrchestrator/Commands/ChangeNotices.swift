import StellarCore
import StellarPlanning
import StellarState

/// Works out the notes and warnings that a user gets about a change.
struct ChangeNotices {
    let context: OrchestratorContext

    /// Completes the plan of a dry run.
    func adding(to plan: ChangePlan, of request: ChangeRequest) async -> ChangePlan {
        var plan: ChangePlan = plan
        plan.ports = await context.portChanges(from: plan.before, to: plan.after)
        let updates: [String] = await ImageUpdateCheck(context: context)
            .warnings(about: request.command, pulls: request.pulls, isDryRun: true)
        plan.warnings = updates + plan.warnings
        if let next = plan.after, request.command.isDeployOrUpdate {
            let nodes: [NodeView] = await context.nodes()
            plan.warnings += next.groupChanges(since: plan.before, among: nodes)
            plan.firewalledPorts = await context.firewalledPorts(of: next, since: plan.before)
        }
        return plan
    }

    func downtime(in plan: ChangePlan, deploying spec: App) -> [CommandProgress] {
        plan.downtime.sorted { $0.key < $1.key }
            .filter { Self.isDowntimeNews(for: $0.key, in: spec, after: plan.before) }
            .map { .note("Downtime for \(spec.name).\($0.key): \($0.value).") }
    }

    /// The ports that a change makes public or closes.
    func ports(from old: DesiredApp?, to new: DesiredApp?) async -> [CommandProgress] {
        let (opened, closed): ([PortChange], [PortChange]) = await context.portChanges(from: old, to: new)
        return (opened + closed).flatMap { change -> [CommandProgress] in
            // The result has the URLs of host names already.
            change.subject.isProxied ? [.note(change.message)] : [.note(change.message), .portChange(change.message)]
        }
    }

    /// The warnings about a change that has been committed.
    func warnings(
        after command: AppCommand,
        from previous: DesiredApp?,
        to desired: DesiredApp
    ) async -> [CommandProgress] {
        var warnings: [String] = command.warnings(from: previous, to: desired)
        warnings += desired.rolledOut.overcommitWarnings(
            since: previous,
            among: Array(context.cache.current.apps.values)
        ) {
            context.store.capacity(of: $0)
        }
        if command.isDeploy { warnings += desired.groupChanges(since: previous, among: await context.nodes()) }
        if let previous { warnings += desired.describeLapses(since: previous).map(\.text) }
        // Only a command that chooses a version runs steps.
        if case .start = command {
            warnings += context.store.primaries(of: desired.name).compactMap(desired.describeLag)
        }
        if command.isDeployOrUpdate { warnings += await visitorWarnings(about: desired, since: previous) }
        return warnings.map(CommandProgress.warning)
    }

    /// Says that a deploy starts to keep containers out of the app's private sites, and if a node is too old to do that.
    private func visitorWarnings(about desired: DesiredApp, since previous: DesiredApp?) async -> [String] {
        guard desired.startsCheckingContainers(since: previous) else { return [] }
        let use: String = "the private host names and allow lists of \(desired.name) should keep other containers out"
        let objection: String? = FeatureLevel.objection(to: use, needing: 2, among: await context.members())
        return [desired.containerWarning(since: previous), objection].compactMap(\.self)
    }

    /// The proxy holds a website's requests, and nothing waits for a worker, so their downtime gets a note only when it first applies.
    private static func isDowntimeNews(for name: String, in spec: App, after previous: DesiredApp?) -> Bool {
        guard let service = spec.service(named: name) else { return false }
        let isWorker: Bool =
            service.ports.isEmpty && !spec.services.contains { spec.dependencies(of: $0.name).contains(name) }
        guard isWorker || service.endpoints.contains(where: { $0.protocol == .http }), let previous else { return true }
        return previous.release.parent == nil || previous.app.service(named: name)?.canOverlap != service.canOverlap
    }
}
