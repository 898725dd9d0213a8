import Logging
import StellarCore
import StellarPlanning
import StellarState

/// Chooses nodes for an app's replicas with `Placement`, and verifies the choice by checking ports and pulling images there.
struct Scheduler {
    let context: OrchestratorContext

    /// The result of pulling images on one node.
    private enum Pull: Sendable {
        case done(AppOutcome)
        /// The node cannot pull an image.
        case failed(SlotFailure)
        /// The node or its containerd does not respond.
        case unavailable(StellarError)
    }

    /// Places an app and pulls its images on the chosen nodes. Nothing is written.
    ///
    /// - Parameter spec: the new spec; nil if the app keeps its current one.
    /// - Parameter place: computes the app's new state. It is called again whenever a pull reveals something new: a node that does
    ///   not respond, an image that lacks a platform, or an image that declares volumes.
    func schedule(
        _ name: String,
        from previous: DesiredApp?,
        to spec: App?,
        _ progress: @escaping ProgressHandler,
        place: (PlacementInput) throws -> DesiredApp
    ) async throws -> DesiredApp {
        var excluded: [String: StellarError] = [:]
        var platforms: [String: Set<String>] = [:]
        var imageVolumes: [String: [String]] = [:]
        do { try await context.agent.recover() } catch { excluded[context.node.id] = StellarError(of: error) }
        let contents = await findHostPaths(of: spec ?? previous?.app)
        while true {
            let nodes = await context.nodes()
            var input = input(for: name, nodes: nodes, excluding: excluded)
            input.hostPaths.contents = contents
            input.platforms = platforms
            input.imageVolumes = imageVolumes
            if input.nodes.isEmpty, let error = excluded[context.node.id] { throw error }
            let desired = try place(input)
            try await checkPorts(of: desired, since: previous)
            let starts = AppPlan(from: previous, to: desired).steps.filter {
                $0.action == .create || $0.action == .replace
            }
            for step in starts {
                progress(SlotProgress(id: step.slot.id, node: step.node, state: .waiting))
            }
            let candidates = nodes.filter { $0.isAvailable && excluded[$0.id] == nil }
            let pulls = try await pull(desired, replacing: previous, on: candidates, progress)
            if case (let node, .failed(let failure))? = pulls.first(where: {
                if case .failed = $0.result { true } else { false }
            }) {
                guard let image = desired.app.service(named: failure.id.service)?.image,
                    let others = otherPlatforms(than: node, among: input.nodes, remaining: platforms[image])
                else {
                    progress(SlotProgress(id: failure.id, node: node, state: .failed, message: failure.reason))
                    throw AppError(failure.code, failure.message)
                }
                platforms[image] = others
                continue
            }
            var unavailable: [StellarError] = []
            for case (let node, .unavailable(let cause)) in pulls {
                excluded[node] = cause
                unavailable.append(cause)
                context.logger.notice(
                    "node unresponsive; placing containers on other nodes",
                    metadata: ["node": "\(node)", "reason": "\(cause.message)"]
                )
            }
            if let cause = unavailable.first {
                guard unavailable.count < candidates.count else { throw cause }
                // One node is unavailable, so probe all remaining nodes in parallel before placing again. Otherwise each
                // unresponsive node would be found in a separate attempt, with its own timeout.
                for node in await silent(nodes.filter { excluded[$0.id] == nil }) {
                    excluded[node] = StellarError(.unavailable, "it is not responding")
                }
                continue
            }
            var result = desired
            for case (_, .done(let outcome)) in pulls {
                imageVolumes.merge(outcome.imageVolumes) { known, _ in known }
                result.imagePlatforms = outcome.imagePlatforms.merging(result.imagePlatforms) { new, _ in new }
            }
            result.addImageVolumes(imageVolumes)
            guard result.app == desired.app || imageVolumes == input.imageVolumes else { continue }
            try await context.agent.checkAddresses(for: starts.filter { $0.node == context.node.id }.map(\.slot))
            return result
        }
    }

    /// The nodes that can take replicas, with their capacity and the load of all apps except `app`.
    func input(for app: String, spec: App? = nil) async -> PlacementInput {
        let contents = await findHostPaths(of: spec ?? context.cache.current.apps[app]?.app)
        var input = input(for: app, nodes: await context.nodes())
        input.hostPaths.contents = contents
        return input
    }

    func input(for app: String, nodes: [NodeView], excluding excluded: [String: StellarError] = [:]) -> PlacementInput {
        let (store, apps) = (context.store, context.cache.current.apps)
        func node(_ view: NodeView) -> Node {
            Node(id: view.id, address: view.address, labels: view.labels, capacity: store.capacity(of: view.id))
        }
        let eligible = nodes.filter {
            $0.takesContainers && excluded[$0.id] == nil && store.reasonAgainst($0.id) == nil
        }
        let eligibleIDs = Set(eligible.map(\.id))
        // Also count as unavailable the nodes that are in the store but that gossip has not found yet, as happens right
        // after startup.
        let unavailable = nodes.filter { !eligibleIDs.contains($0.id) } + store.unseenNodes(besides: nodes)
        var input = PlacementInput(
            nodes: eligible.map(node),
            unavailable: unavailable.map(node),
            load: apps.values.load(without: app)
        )
        for view in unavailable { input.reasons[view.id] = store.reasonAgainst(view.id) ?? view.standing }
        for (id, cause) in excluded { input.reasons[id] = "\(id) is unavailable: \(cause.message)" }
        input.cordoned = Set(
            nodes.filter { $0.isAvailable && excluded[$0.id] == nil && store.schedule(of: $0.id) != nil }.map(\.id)
        )
        input.fullDisks = Set(eligible.filter(\.isDiskFull).map(\.id))
        // A removed node can linger in gossip, but must not keep its group alive.
        for (index, node) in input.unavailable.enumerated() where store.isForgotten(node.id) {
            input.unavailable[index].labels[NodeGroups.label] = NodeGroups.pending
        }
        input.offline = Set(
            unavailable.filter { !$0.isAvailable || excluded[$0.id] != nil }.map(\.id)
                .filter { store.reasonAgainst($0) == nil && !store.isForgotten($0) }
        )
        input.responding = unavailable.availableIDs
        input.before = apps[app]?.app
        input.homes = context.cache.volumeCatalog(of: app).homes
        input.unchangedVolumes = AppVolumes(of: app, in: store).unchanged.filter { name in
            nodes.contains { $0.isAvailable && $0.id == input.homes[VolumeID(app: app, name: name)] }
        }
        var uses = hostPathUses()
        input.hostPaths.own = uses.removeValue(forKey: app) ?? []
        input.hostPaths.others = uses.values.flatMap(\.self)
        input.takenPorts = PortTable.taken(by: apps.values, without: app, nodes: store.portNodes(nodes))
        return input
    }

    /// Pulls the images that a change needs on `nodes` in parallel. Returns the result of each node that needed images, sorted
    /// by name.
    private func pull(
        _ desired: DesiredApp,
        replacing previous: DesiredApp?,
        on nodes: [NodeView],
        _ progress: @escaping ProgressHandler
    ) async throws -> [(node: String, result: Pull)] {
        let plan = AppPlan(from: previous, to: desired.rolledOut)
        // If all replicas of a service are on nodes that are down, another node must pull its new image, to find out which volumes
        // the image declares.
        let known = Set(nodes.flatMap { plan.images(on: $0.id) }.map(\.service.image)).union(desired.imageVolumes.keys)
        let extra = plan.nodes.flatMap(plan.images(on:)).filter { !known.contains($0.service.image) }
        guard !extra.isEmpty else { return try await pull(on: nodes, progress, images: plan.images(on:)) }
        let platforms = Set(plan.nodes.compactMap { context.store.capacity(of: $0)?.platform })
        let inspector =
            nodes.first { platforms.contains(context.store.capacity(of: $0.id)?.platform ?? "") } ?? nodes.first
        return try await pull(on: nodes, progress) { plan.images(on: $0) + ($0 == inspector?.id ? extra : []) }
    }

    /// Pulls the images of a rollout on nodes that may have missed its start.
    ///
    /// - Returns: why a changed service cannot get its image on any of its nodes now; nil if all can, or if waiting would not help.
    func supplyImages(
        of desired: DesiredApp,
        to nodes: [NodeView],
        _ progress: @escaping ProgressHandler
    ) async throws -> String? {
        let plan = AppPlan(from: nil, to: desired.rolledOut)
        let isNodeMissing = await !context.members().withoutSites(otherThan: desired.app.site?.name).allSatisfy(
            \.isAvailable
        )
        let results = try await pull(on: nodes, progress, images: plan.images(on:))
        let reasons = Dictionary(uniqueKeysWithValues: results.map { ($0.node, $0.result) }).compactMapValues {
            result -> String? in
            switch result {
            case .done: return nil
            case .unavailable(let error): return error.isOutage ? error.message : nil
            case .failed(let failure):
                let isPushed = desired.app.service(named: failure.id.service).flatMap { ImageReference($0.image) }?
                    .isPushed
                let mayReturn = failure.code == .notFound && isNodeMissing && isPushed == true
                return mayReturn || StellarError(failure.code, "").isOutage ? failure.reason : nil
            }
        }
        let homes = desired.services.map(\.name).filter(desired.changesContainers).map {
            desired.nodes(of: $0).intersection(nodes.map(\.id))
        }
        return homes.filter { $0.isSubset(of: reasons.keys) }.joined().min().flatMap { reasons[$0] }
    }

    private func pull(
        on nodes: [NodeView],
        _ progress: @escaping ProgressHandler,
        images: (_ node: String) -> [Slot]
    ) async throws -> [(node: String, result: Pull)] {
        try await withThrowingTaskGroup(of: (node: String, result: Pull).self) { group in
            for node in nodes {
                let images = images(node.id)
                guard !images.isEmpty else { continue }
                group.addTask {
                    do {
                        let outcome = try await context.agent(of: node).prepare(images) { progress($0.at(node.id)) }
                        return (node.id, outcome.failures.first.map(Pull.failed) ?? .done(outcome))
                    } catch {
                        try Task.checkCancellation()
                        return (node.id, .unavailable(StellarError(of: error)))
                    }
                }
            }
            return try await group.reduce(into: []) { $0.append($1) }.sorted { $0.node < $1.node }
        }
    }

    /// Pulls the images of an app that is already placed, and returns why each service cannot get its own.
    func pullFailures(of desired: DesiredApp) async throws -> [String: String] {
        let nodes = await context.nodes().filter(\.isAvailable)
        var failures: [String: String] = [:]
        for (id, result) in try await pull(desired, replacing: nil, on: nodes, { _ in }) {
            if case .unavailable(let error) = result {
                throw AppError(error.code, "\(id) cannot pull images: \(error.message)")
            }
            guard case .failed(let first) = result, let node = nodes.first(where: { $0.id == id }) else { continue }
            failures[first.id.service] = first.reason
            // A node stops at the first failure, so ask it for each image separately.
            for slot in AppPlan(from: nil, to: desired).images(on: id) {
                guard let failure = try await context.agent(of: node).prepare([slot], { _ in }).failures.first else {
                    continue
                }
                for service in desired.pinned.services where service.requiredImages.contains(slot.service.image) {
                    failures[service.name] = failure.reason
                }
            }
        }
        return failures
    }

    /// Whether gossip still reports some of these nodes as reachable, although none of them responds.
    func isSilent(_ ids: Set<String>) async -> Bool {
        let nodes = await context.nodes().filter { ids.contains($0.id) && $0.isAvailable }
        guard !nodes.isEmpty, !nodes.contains(where: \.isSelf) else { return false }
        // Twice, because one request can be lost on a poor link.
        for _ in 0..<2 where await silent(nodes).count < nodes.count { return false }
        return true
    }

    private func silent(_ nodes: [NodeView]) async -> [String] {
        await withTaskGroup(of: String?.self) { group in
            for node in nodes where node.isReachable {
                group.addTask { await context.agent(of: node).responds() ? nil : node.id }
            }
            return await group.reduce(into: []) { if let id = $1 { $0.append(id) } }
        }
    }

    /// The platforms (OS and CPU architecture) on which to retry an image after its pull failed on `node`; nil if none is
    /// left.
    ///
    /// - Parameter remaining: the platforms not ruled out by earlier failures; nil on the first failure.
    private func otherPlatforms(than node: String, among nodes: [Node], remaining: Set<String>?) -> Set<String>? {
        guard let platform = nodes.first(where: { $0.id == node })?.capacity?.platform else { return nil }
        let others = (remaining ?? Set(nodes.compactMap(\.capacity?.platform))).subtracting([platform])
        return others.isEmpty || remaining?.contains(platform) == false ? nil : others
    }

    /// Checks the newly published ports for conflicts with other apps and processes, on the nodes that would open them.
    ///
    /// - Parameter isBeforeImport: true while Docker still runs the app, and so has its ports on that node.
    func checkPorts(
        of desired: DesiredApp,
        since previous: DesiredApp?,
        isBeforeImport: Bool = false
    ) async throws {
        guard desired.publishesPorts else { return }
        let all = context.store.portNodes(await context.nodes())
        let added = PortTable([desired], nodes: all).added(since: PortTable(previous.map { [$0] } ?? [], nodes: all))
        var problems = CheckFailures()
        let others = PortTable(context.cache.current.apps.values, nodes: all)
        let front = context.environment.proxyPorts
        let objection = PortTable.objection(to: desired.app, among: context.cache.current.apps.values, front: front)
        var unclaimed = added
        unclaimed.removeAll { entry in
            let isProxyPort = front.contains(where: entry.port.ports.contains)
            guard let conflict = others.conflict(with: [entry]) ?? (isProxyPort ? objection : nil) else { return false }
            problems.add(.alreadyExists, conflict)
            return true
        }
        let dockerNode = isBeforeImport ? desired.app.labels[Placement.dockerNodeLabel] : nil
        var conflicts: [PortConflict] = []
        for (nodes, entries) in Dictionary(grouping: unclaimed, by: \.nodes) {
            conflicts += await context.environment.conflicts(
                with: entries.map(\.port),
                on: nodes.filter { $0 != dockerNode }
            )
        }
        var seen: Set<String> = []
        for conflict in conflicts.sorted(by: { $0.port < $1.port }) where seen.insert(conflict.port).inserted {
            // The conflict checks have ruled out other apps' endpoints, so a running proxy serves this app.
            let isOwnProxy =
                conflict.process.contains("caddy") && previous?.app.services.contains { !$0.endpoints.isEmpty } == true
            let advice =
                isOwnProxy
                ? "if that is Stellar's proxy, first deploy without the app's endpoints (x-ports), and then publish the port"
                : ClusterListener.advice(forPortHeldBy: conflict.process)
            problems.add(
                .failedPrecondition,
                "port \(conflict.port) on node \(conflict.node) is in use by \(conflict.process.withoutRemedies); \(advice)",
                listener: ClusterListener(rawValue: conflict.process)
            )
        }
        try problems.check()
    }
}
