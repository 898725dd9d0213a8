import StellarAgent
import StellarCore
import StellarState

/// Stops apps and starts them again: their services have 0 replicas meanwhile, and the record keeps how many there were.
extension AppCoordinator {
    /// - Parameter name: `app` or `app.service`.
    /// - Throws: ``AppError``; FailedPrecondition where nothing of it runs.
    func stop(_ name: String, _ progress: @escaping Progress) async throws {
        try await change(name, "stop", progress) { desired, service in
            guard service.replicas > 0 else { return nil }
            desired.stopped[service.name] = service.replicas
            return 0
        }
    }

    /// - Parameter name: `app` or `app.service`.
    /// - Throws: ``AppError``; FailedPrecondition where nothing of it was stopped.
    func start(_ name: String, _ progress: @escaping Progress) async throws {
        try await change(name, "start", progress) { desired, service in
            guard service.replicas == 0 else { return nil }
            return desired.stopped.removeValue(forKey: service.name)
        }
    }

    /// - Parameter count: the new number of replicas of a service; nil leaves it as it is.
    private func change(
        _ name: String,
        _ verb: String,
        _ progress: @escaping Progress,
        _ count: @escaping @Sendable (inout DesiredApp, Service) -> Int?
    ) async throws {
        let selection = try Self.selection(name)
        guard selection.replica == nil else {
            throw AppError(.invalidArgument, "\(name) is one replica; \(verb) its service, or scale it")
        }
        _ = try await rollingOut(selection.app, .noticed, waitingFor: selection.service, progress) {
            var intent = try book.current.desired(selection.app)
            try Self.checkNoRollout(of: intent)
            if let service = selection.service, intent.app.service(named: service) == nil {
                throw AppError.notFound(name)
            }
            let selected = Set(
                intent.app.services.filter { (selection.service ?? $0.name) == $0.name && !$0.isGlobal }.map(\.name)
            )
            var changed: Set<String> = []
            for service in intent.app.services where selected.contains(service.name) {
                guard let replicas = count(&intent, service) else { continue }
                intent.setReplicas(of: service.name, to: replicas)
                changed.insert(service.name)
            }
            guard !changed.isEmpty else {
                throw AppError(.failedPrecondition, "nothing of \(name) \(verb == "stop" ? "runs" : "was stopped")")
            }
            intent.command = "\(verb) \(name)"
            let images = intent.servicesWithoutDigest.filter { changed.contains($0.name) }
            return try await make(intent, imagesOf: images, startsAll: false, progress) { previous, images, input in
                guard var desired = previous else {
                    throw AppError(.aborted, "\(name) was deleted meanwhile (see: sctl why \(selection.app))")
                }
                for service in desired.app.services where selected.contains(service.name) {
                    guard let replicas = count(&desired, service) else { continue }
                    desired = try Self.scale(desired, service.name, to: replicas, input: input)
                }
                desired.addImages(images)
                return desired
            }
        }
    }
}
