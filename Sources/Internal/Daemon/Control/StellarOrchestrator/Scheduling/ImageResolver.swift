import StellarCore
import StellarPlanning
import StellarState
import StellarSystem

/// Says which image tags a deploy looks up again.
package struct ImagePulls: Sendable, Hashable, Codable {
    /// Whether a service without a pull policy keeps the digest that its tag has in the app.
    private var keepsDigests: Bool
    /// The services that get the newest image, unless their policy is `never`.
    private var services: Set<String>

    package init(keepsDigests: Bool = false, services: Set<String> = []) {
        self.keepsDigests = keepsDigests
        self.services = services
    }

    /// The policy for an image that these services share, which is the one that contacts the registry most often.
    fileprivate func policy(of users: [Service]) -> PullPolicy? {
        let policies = users.map { services.contains($0.name) && $0.pullPolicy != .never ? .always : $0.pullPolicy }
        if policies.contains(.always) { return .always }
        if policies.contains(nil) { return nil }
        return policies.contains(.missing) ? .missing : .never
    }

    func keepsDigest(of users: [Service]) -> Bool { policy(of: users).map { $0 == .missing } ?? keepsDigests }
}

/// Resolves image tags to digests once for each command, so that all nodes run the same image even if a tag is pushed again.
struct ImageResolver {
    /// How many other nodes to ask if this node cannot resolve an image tag. Other nodes may have different registry
    /// credentials, or a cached copy of the image.
    private static let maximumFallbackNodes = 3
    /// How long a tag lookup may take before the user is told that the command is waiting for the registry.
    private static let reportDelay = Duration.seconds(1)

    let context: OrchestratorContext

    /// The digests of the images that a command needs, by image name. Services without replicas only keep theirs.
    ///
    /// - Parameter isDryRun: tolerates a registry that is down, and the app's own images, which may not be pushed yet.
    /// - Throws: an error that names each image that no node can resolve.
    func digests(
        for command: AppCommand,
        given current: DesiredApp?,
        pulls: ImagePulls,
        isDryRun: Bool = false,
        _ progress: @escaping CommandProgressHandler
    ) async throws -> [String: String] {
        let app = command.app
        let known = knownDigests(of: app, given: current)
        let services = command.imagesToResolve(in: current)
        // Services share volumes and secrets, so one privileged service makes the whole app privileged.
        let allServices = services + ((command.spec(given: current) ?? current?.app)?.services ?? [])
        let isPrivileged = allServices.contains { context.policy.needsAdmin(containerOf: $0) }
        let wanted = services.filter {
            ImageReference($0.image)?.digest == nil
                && ($0.replicas > 0 || $0.isPulled && known[$0.image] != nil && pulls.keepsDigest(of: [$0]))
        }
        return try await withThrowingTaskGroup(of: (String, String?).self) { group in
            for (image, services) in Dictionary(grouping: wanted, by: \.image).sorted(by: { $0.key < $1.key }) {
                let policy = pulls.policy(of: services)
                let id = ContainerID(app: app, service: services[0].name, replica: 0)
                group.addTask {
                    if ImageReference(image)?.isPushed == true {
                        do { return (image, try digest(ofPushed: image, isPrivileged: isPrivileged)) } catch
                            where isDryRun
                        {
                            return (image, known[image])
                        }
                    }
                    if pulls.keepsDigest(of: services), let digest = known[image] { return (image, digest) }
                    do {
                        let digest = try await digest(of: services[0], policy) { message, isWarning in
                            let waiting = SlotProgress(id: id, node: context.node.id, state: .pulling, message: message)
                            progress(isWarning ? .warning(message) : .replica(waiting))
                        }
                        return (image, digest)
                    } catch {
                        try Task.checkCancellation()
                        let failure = SlotFailure(id, error)
                        let isBuilt = allServices.contains {
                            $0.image == ImageReference(image)?.pushed(for: app)?.description
                        }
                        if isDryRun, isBuilt || StellarError(of: error).isOutage { return (image, known[image]) }
                        let node: String = context.node.id
                        progress(.replica(SlotProgress(id: id, node: node, state: .failed, message: failure.reason)))
                        throw failure
                    }
                }
            }
            return try await Self.collect(&group)
        }
    }

    /// Waits for the other lookups if an image is missing, so that the user learns of all missing images at once.
    private static func collect(
        _ lookups: inout ThrowingTaskGroup<(String, String?), any Error>
    ) async throws -> [String: String] {
        var digests: [String: String] = [:]
        var errors: [any Error] = []
        while let result = await lookups.nextResult() {
            switch result {
            case .success(let (image, digest)): digests[image] = digest
            case .failure(let error):
                try Task.checkCancellation()
                if errors.isEmpty, StellarError(of: error).isOutage { throw error }
                errors.append(error)
            }
        }
        try CheckFailures(errors.sorted { AppError(of: $0).message < AppError(of: $1).message }).check()
        return digests
    }

    /// Throws if no node has an image that a deploy may not pull.
    func checkLocalImages(for command: AppCommand, given current: DesiredApp?) async throws {
        guard command.isDeployOrUpdate else { return }
        let services = command.imagesToResolve(in: current).filter { $0.replicas > 0 }
        var missing: [String] = []
        for (image, users) in Dictionary(grouping: services, by: \.image).sorted(by: { $0.key < $1.key }) {
            guard ImagePulls().policy(of: users) == .never, let name = ImageReference(image), name.digest == nil,
                !name.isPushed,
                !services.contains(where: { $0.image == name.pushed(for: command.app)?.description }),
                await firstDigest(of: image, .never, on: context.nodes().filter(\.isAvailable)) == nil
            else { continue }
            missing.append(image)
        }
        guard !missing.isEmpty else { return }
        let advice = DeployProblems.advice(forImages: missing, of: command.app)
        throw AppError(
            .notFound,
            "pull_policy is never, but no reachable node has \(missing.joined(separator: ", ")). \(advice)"
        )
    }

    /// The digests that a deploy can keep, by image name. A removed app has them for as long as it has volumes.
    func knownDigests(of app: String, given current: DesiredApp?) -> [String: String] {
        guard let current else {
            guard context.cache.volumeCatalog(of: app).claims.contains(where: \.hasData) else { return [:] }
            return context.store.get(app, from: Tables.imageUpdates)?.removed ?? [:]
        }
        var known = current.images
        // The services of an inactive profile have their digests in their image names.
        for image in current.app.services.compactMap({ ImageReference($0.image) })
        where known["\(image.unpinned)"] == nil {
            known["\(image.unpinned)"] = image.digest
        }
        return known
    }

    /// Why neither a node nor the registry has an image; nil if one has it, or the registry is down.
    func whyMissing(_ image: String) async -> String? {
        let isPushed = ImageReference(image)?.isPushed == true
        do {
            _ = try await context.agent.resolve(image, isPushed ? .never : .missing)
            return nil
        } catch {
            let cause = StellarError(of: error)
            guard cause.code == .notFound,
                await firstDigest(of: image, .never, on: context.nodes().filter(\.isReachable)) == nil
            else { return nil }
            return isPushed ? "no reachable node has \(image)" : cause.message
        }
    }

    private func digest(ofPushed image: String, isPrivileged: Bool) throws(AppError) -> String {
        guard let pushed = context.store.get(image, from: Tables.pushedImages) else {
            throw AppError(.notFound, "image \(image) is not in the cluster; deploy with a build, or push it first")
        }
        guard !(pushed.isRestricted && isPrivileged) else {
            let advice = "this app is privileged, so push the image again with the admin role"
            throw AppError(.permissionDenied, "image \(image) was pushed with the deploy role; \(advice)")
        }
        return pushed.digest
    }

    private func digest(
        of service: Service,
        _ policy: PullPolicy?,
        report: @escaping @Sendable (String, _ isWarning: Bool) -> Void
    ) async throws -> String {
        do {
            let image = try await withThrowingTaskGroup(of: Void.self) { group in
                group.addTask {
                    try await context.clock.sleep(for: Self.reportDelay)
                    report("waiting for the registry of \(service.image)", false)
                }
                defer { group.cancelAll() }
                return try await context.agent.resolve(service.image, policy)
            }
            if let note = image.note { report(note, true) }
            return image.digest
        } catch {
            try Task.checkCancellation()
            let nodes = await context.nodes().filter {
                !$0.isSelf && $0.takesContainers && service.node ?? $0.id == $0.id
            }
            .prefix(Self.maximumFallbackNodes)
            // In parallel, ask the other nodes for a cached copy of the image. Its digest is used only if no node can reach
            // the registry.
            let cause = StellarError(of: error)
            async let copy = policy == nil && cause.isOutage ? firstDigest(of: service.image, .never, on: nodes) : nil
            if let found = await firstDigest(of: service.image, policy ?? .always, on: nodes) {
                report("resolved image \(service.image) on \(found.node)", false)
                return found.digest
            }
            guard let found = await copy else { throw error }
            report("\(cause.message); using the cached image on \(found.node)", true)
            return found.digest
        }
    }

    private func firstDigest(
        of image: String,
        _ policy: PullPolicy?,
        on nodes: some Sequence<NodeView>
    ) async -> (node: String, digest: String)? {
        await withTaskGroup(of: (String, String)?.self) { group in
            for node in nodes {
                group.addTask {
                    (try? await context.agent(of: node).resolve(image, policy)).map { (node.id, $0.digest) }
                }
            }
            defer { group.cancelAll() }
            for await case let found? in group { return found }
            return nil
        }
    }
}
