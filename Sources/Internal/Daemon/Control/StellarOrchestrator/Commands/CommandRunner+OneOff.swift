import StellarCore
package import StellarPlanning
import StellarState

extension CommandRunner {
    /// Takes a deploy of one service through its checks and its backup, and readies this node to run that service once. The app's
    /// state does not change, and neither does a secret that has a value.
    ///
    /// - Returns: a replica of the service. Its volumes exist, and the new ones are on this node.
    package func prepareRun(_ deploy: ChangeRequest, _ note: @escaping @Sendable (String) -> Void) async throws -> Slot
    {
        let app: String = deploy.command.app
        guard let services = deploy.command.extent.services, let name = services.first, services.count == 1 else {
            throw AppError(.invalidArgument, "only_services must name the one service to run")
        }
        let progress: CommandProgressHandler = { event in
            if case .note(let text) = event { note(text) }
            if case .warning(let text) = event { note("warning: \(text)") }
        }
        let running: DesiredApp? = await latest(app)
        var request: ChangeRequest = deploy
        request.command = deploy.command.asOneOff
        let stored: [String: String] = SecretCommands(context: context).secrets(of: app).versions
        request.secrets.values = request.secrets.values.filter { stored[$0.key] == nil }
        let plan: ChangePlan? = try await ChangePreparer(context: context, mode: .oneOff(progress)).prepare(request)
            .plan
        let replicas: [DesiredReplica] = plan?.after?.replicas(of: name) ?? []
        guard let slot = (replicas.first { $0.node == context.node.id } ?? replicas.first)?.slot else {
            throw AppError(.invalidArgument, "the spec has no replica of \(app).\(name)")
        }
        try checkRun(of: slot, beside: running, by: request.requester)
        if let backup = plan?.backup {
            do {
                _ = try await context.make(backup, of: app, running: nil, for: request.requester, progress)
            } catch let error as AppError {
                if let reason = backup.ending(of: app, after: error.message, progress) {
                    throw AppError(error.code, reason)
                }
            }
        }
        let catalog: VolumeCatalog = context.cache.volumeCatalog(of: app)
        if let new = slot.service.volumeIDs(of: slot.id).filter({ !$0.isOfImage && !catalog.exists($0) }).nonEmpty {
            let dispatcher: VolumeDispatcher = VolumeDispatcher(context: context, requester: request.requester)
            try await dispatcher.perform(.create, new, on: context.node.id) { _ in }
        }
        return slot
    }

    /// Refuses what only a stored spec makes safe.
    private func checkRun(of slot: Slot, beside running: DesiredApp?, by requester: Requester) throws {
        let (service, specs): (Service, [App]) = (slot.service, running?.specs ?? [])
        func refusal(_ reason: String) -> AppError {
            AppError(
                .failedPrecondition,
                "\(reason). Deploy the app with it first. To keep it from running then, give it \"scale: 0\" in place of a profile: \(Remedy("up", "-d"))"
            )
        }
        let needsAdmin: (Service) -> Bool = context.policy.needsAdmin(containerOf:)
        let deployed: [Service] = specs.flatMap(\.services)
        for id in service.volumeIDs(of: slot.id) where !id.isOfImage {
            let users: [Service] = specs.flatMap { $0.services(using: id) }
            // The files would get other owners.
            if users.contains(where: { ($0.userNamespace == .auto) != (service.userNamespace == .auto) }) {
                throw refusal("\(service.name) has another userns setting than the services that use the volume \(id)")
            }
            if !users.isEmpty, needsAdmin(service), !deployed.contains(where: needsAdmin) {
                throw refusal(
                    "\(service.name) is privileged, but the volume \(id) is open to logins without the admin role"
                )
            }
        }
        // Another app's deploy would not see that the directory is taken.
        let claimed: Set<String> = Set(deployed.flatMap(\.hostDataPaths))
        if !requester.apps.isEmpty, let path = service.hostDataPaths.first(where: { !claimed.contains($0) }) {
            throw refusal("\(service.name) mounts \(path), which \(slot.id.app) does not use yet")
        }
    }
}
