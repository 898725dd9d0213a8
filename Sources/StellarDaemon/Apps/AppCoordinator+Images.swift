import Logging
import StellarAgent
import StellarCore
import StellarState
import StellarSystem

/// Which image each name of an app stands for. The command finds out once, and the record says it to all nodes: a tag that is
/// pushed again while they pull, or between two of their restarts, changes nothing.
extension AppCoordinator {
    /// How many other nodes are asked where this one does not find out: they may have other credentials, or the image.
    private static let maximumHelpers = 3
    /// After this time the command reports that a registry does not respond.
    private static let reportDelay = Duration.seconds(1)

    /// The digests of the images of services, by their names in the app file.
    ///
    /// - Parameter known: what the app has: enough for `missing`.
    /// - Throws: ``SlotFailure``, of the service's first replica, for an image that nobody finds.
    func images(
        of services: [Service],
        in app: String,
        known: [String: String],
        _ progress: @escaping Progress
    ) async throws -> [String: String] {
        // A service without replicas needs no image yet.
        let wanted = services.filter { $0.replicas > 0 && ImageReference($0.image)?.digest == nil }
        return try await withThrowingTaskGroup(of: (String, String).self) { group in
            for (image, services) in Dictionary(grouping: wanted, by: \.image).sorted(by: { $0.key < $1.key }) {
                let policy = PullPolicy.strictest(services.map(\.pullPolicy))
                if policy == .missing, let digest = known[image] {
                    group.addTask { (image, digest) }
                    continue
                }
                let service = services[0]
                let slot = ContainerID(app: app, service: service.name, replica: 0)
                group.addTask {
                    do {
                        return (image, try await digest(of: service, policy, slot, progress))
                    } catch {
                        try Task.checkCancellation()
                        let failure = SlotFailure(slot, error)
                        progress(SlotProgress(id: slot, node: own.id, state: .failed, message: failure.reason))
                        throw failure
                    }
                }
            }
            return try await group.reduce(into: [:]) { $0[$1.0] = $1.1 }
        }
    }

    private func digest(
        of service: Service,
        _ policy: PullPolicy?,
        _ slot: ContainerID,
        _ progress: @escaping Progress
    ) async throws -> String {
        let own = own.id
        func report(_ message: String) {
            progress(SlotProgress(id: slot, node: own, state: .waiting, message: message))
        }
        do {
            let found = try await reporting {
                report("waits for the registry of \(service.image)")
            } while: {
                try await local.resolve(service.image, policy)
            }
            if let note = found.note { report(note) }
            return found.digest
        } catch {
            try Task.checkCancellation()
            let others = await nodes().filter {
                $0.id != own && $0.takesContainers && (service.node == nil || service.node == $0.id)
            }
            let helpers = others.prefix(Self.maximumHelpers)
            // Where no registry answers at all, one of them may have the image.
            async let present = policy == nil ? firstDigest(of: service.image, .never, on: helpers) : nil
            var found = await firstDigest(of: service.image, policy, on: helpers)
            if found == nil { found = await present }
            guard let found else { throw error }
            report("\(found.node) knows the image \(service.image)")
            return found.digest
        }
    }

    /// What the first node says that finds out.
    private func firstDigest(
        of image: String,
        _ policy: PullPolicy?,
        on nodes: some Sequence<NodeView>
    ) async -> (node: String, digest: String)? {
        await withTaskGroup(of: (String, String)?.self) { group in
            for view in nodes {
                group.addTask { (try? await node(view).resolve(image, policy)).map { (view.id, $0.digest) } }
            }
            defer { group.cancelAll() }
            for await case let found? in group { return found }
            return nil
        }
    }

    /// Runs `work`, and `report` if it takes longer than people expect.
    private func reporting<Result: Sendable>(
        _ report: @escaping () -> Void,
        while work: @escaping @Sendable () async throws -> Result
    ) async throws -> Result {
        let clock = reconciler.clock
        return try await withThrowingTaskGroup(of: Result?.self) { group in
            group.addTask { try await work() }
            group.addTask {
                try await clock.sleep(for: Self.reportDelay)
                return nil
            }
            defer { group.cancelAll() }
            while let result = try await group.next() {
                if let result { return result }
                report()
            }
            throw CancellationError()
        }
    }
}

extension PullPolicy {
    /// The one that asks the registry most, where services of an app name one image with several policies.
    fileprivate static func strictest(_ policies: [PullPolicy?]) -> PullPolicy? {
        if policies.contains(.always) { return .always }
        if policies.contains(nil) { return nil }
        return policies.contains(.missing) ? .missing : .never
    }
}
