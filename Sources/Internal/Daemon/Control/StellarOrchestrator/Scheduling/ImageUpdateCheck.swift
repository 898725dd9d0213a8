import StellarCore
import StellarPlanning
import StellarState
import StellarSystem

/// Finds the image tags that have moved since they were deployed: once a day, and during a deploy that keeps their digests.
struct ImageUpdateCheck {
    private static let day: Int64 = 86_400
    /// How often to look for apps whose daily check is due.
    private static let period = Duration.seconds(3600)
    private static let deployTimeout = Duration.seconds(5)
    private static let dailyTimeout = Duration.seconds(60)

    let context: OrchestratorContext

    private var store: any StoreBackend { context.store }

    /// Checks the apps that this node leads, until cancelled.
    func run() async {
        let controller = Controller(
            failure: "cannot check for image updates",
            interval: Self.period,
            clock: context.clock,
            logger: context.logger
        )
        await controller.run(waitsFirst: true) {
            let nodes = await context.nodes()
            for name in Set(context.cache.current.apps.keys + store.keys(in: Tables.imageUpdates)).sorted()
            where AppLeaders.ranking(for: name, among: nodes, preferring: nil).first == context.node.id {
                guard let desired = context.cache.current.apps[name] else {
                    if ImageResolver(context: context).knownDigests(of: name, given: nil).isEmpty {
                        try await store.update(name, in: Tables.imageUpdates, to: nil)
                    }
                    continue
                }
                var updates = store.get(name, from: Tables.imageUpdates) ?? ImageUpdates()
                let now = context.clock.unixSeconds
                guard !(now - Self.day + 1...now).contains(updates.checkedAt) else { continue }
                updates.record(
                    await lookUp(tags(of: desired.services, among: desired.images), within: Self.dailyTimeout),
                    for: desired
                )
                updates.checkedAt = now
                try await store.update(name, in: Tables.imageUpdates, to: updates)
            }
        }
    }

    /// A warning for each tag whose digest the command keeps, unless its registry confirms that it has not moved.
    func warnings(about command: AppCommand, pulls: ImagePulls, isDryRun: Bool) async -> [String] {
        guard command.isDeploy else { return [] }
        let current = context.cache.current.apps[command.app]
        let known = ImageResolver(context: context).knownDigests(of: command.app, given: current)
        let users = Dictionary(grouping: command.imagesToResolve(in: current), by: \.image).filter {
            pulls.keepsDigest(of: $1)
        }
        let kept = tags(of: users.values.flatMap(\.self), among: known)
        let newest = await lookUp(kept, within: Self.deployTimeout)
        if let current, !isDryRun {
            let before = store.get(command.app, from: Tables.imageUpdates) ?? ImageUpdates()
            var updates = before
            updates.record(newest, for: current)
            if updates != before { try? await store.update(command.app, in: Tables.imageUpdates, to: updates) }
        }
        return kept.filter { newest[$0] != known[$0] }.compactMap { image in
            let services = users[image, default: []]
            let advice = "To update: \(Remedy("deploy", "--pull", services.map(\.name).joined(separator: ",")))"
            if newest[image] != nil { return "\(image) has a newer image, which this deploy does not use. \(advice)" }
            // With the policy `missing`, the image need not be in any registry.
            guard services.contains(where: { $0.pullPolicy == nil }) else { return nil }
            return
                "cannot ask the registry whether \(image) has a newer image; this deploy keeps the current one. \(advice)"
        }
    }

    private func tags(of services: [Service], among digests: [String: String]) -> [String] {
        Set(services.filter { $0.isPulled && $0.pullPolicy != .never && digests[$0.image] != nil }.map(\.image))
            .sorted()
    }

    /// The digests that the registries report in time, by image name.
    private func lookUp(_ images: [String], within timeout: Duration) async -> [String: String] {
        guard !images.isEmpty else { return [:] }
        return await withTaskGroup(of: (image: String, digest: String?)?.self) { group in
            for image in images { group.addTask { (image, try? await context.agent.resolve(image, .always).digest) } }
            group.addTask {
                try? await context.clock.sleep(for: timeout)
                return nil
            }
            defer { group.cancelAll() }
            var digests: [String: String] = [:]
            for _ in images {
                guard case let answer?? = await group.next() else { break }
                digests[answer.image] = answer.digest
            }
            return digests
        }
    }
}
