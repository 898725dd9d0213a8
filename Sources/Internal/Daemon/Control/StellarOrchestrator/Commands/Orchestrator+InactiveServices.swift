package import StellarCore
import StellarPlanning
import StellarState

extension Orchestrator {
    /// The app of `spec`, with those of its inactive services that are deployed now.
    ///
    /// - Throws: ``AppError`` if they cannot run beside the new services.
    package func addingInactiveServices(to spec: AppSpec) async throws -> App {
        guard !spec.inactiveServices.isEmpty, let current = await commands.latest(spec.app.name) else {
            return spec.app
        }
        let kept = current.inactiveServices(of: spec) { context.store.status(of: $0, on: $1) }
        guard !kept.isEmpty else { return spec.app }
        func conflict(_ reason: String) -> AppError {
            let names = kept.map { "\(spec.app.name).\($0.name)" }.joined(separator: ", ")
            let advice = "Enable the profile, or remove the service with: \(Remedy("rm", "\(spec.app.name).SERVICE"))"
            return AppError(.failedPrecondition, "cannot keep \(names) from an inactive profile: \(reason). \(advice)")
        }
        if current.becomesPrivileged(with: spec.app, under: context.policy) {
            throw conflict("the app becomes privileged, so an admin must deploy all of its services")
        }
        var app = spec.app
        app.services += kept
        do { return try app.validated() } catch { throw conflict("\(error)") }
    }
}

extension DesiredApp {
    /// The deployed services that `spec` lists as inactive, in a form that a deploy leaves alone.
    fileprivate func inactiveServices(of spec: AppSpec, status: (ContainerID, String) -> ReplicaStatus?) -> [Service] {
        let active = Set(spec.app.services.map(\.name))
        let names = spec.inactiveServices.intersection(services.map(\.name)).subtracting(active)
        // With a digest in its name, an image is not resolved again.
        return release.pinned.services.filter { names.contains($0.name) }.map { service in
            var service = service
            // Otherwise a changed or removed dependency would invalidate the app.
            service.dependsOn = service.dependsOn.filter { name, _ in
                names.contains(name)
                    || active.contains(name) && spec.app.service(named: name)?.job == app.service(named: name)?.job
            }
            // A deploy starts finished replicas again, which a tool such as a database reset must not do unasked.
            let replicas = assignment.entries.filter { $0.slot.service == service.name }
            if service.job == nil, !service.isGlobal, !replicas.isEmpty,
                replicas.allSatisfy({ status($0.slot, $0.node)?.isOver == true })
            {
                service.replicas = 0
            }
            return service
        }
    }
}
