package import StellarCore
package import StellarState

/// A change that a restore makes to an app. Unlike a deploy it never rolls back, because the data changes with it.
package struct RestoreStep: Sendable, Hashable, Codable {
    /// The app's new state, with its replicas placed; nil keeps the current one.
    var definition: DesiredApp?
    /// The services that must not run after this step; nil ends the restore.
    var hold: RestoreHold?
    /// The ``RestoreHold/id`` that the app must have; nil in the first step.
    var attempt: UInt64?
    /// The services whose jobs or `pre_start` steps run. The results of the others are in the restored data.
    var reruns: Set<String>

    package init(definition: DesiredApp?, hold: RestoreHold?, continuing attempt: UInt64?, reruns: Set<String> = []) {
        self.definition = definition
        self.hold = hold
        self.attempt = attempt
        self.reruns = reruns
    }

    func apply(to current: DesiredApp?, named name: String, now: Int64) throws -> DesiredApp {
        guard attempt == nil || attempt == current?.restore?.id, var next = definition ?? current else {
            throw AppError(.aborted, "app \(name) was removed, or a newer restore has taken over")
        }
        if definition == nil, attempt == nil { try next.checkNoUpdate() }
        next.createdAt = current?.createdAt ?? (hold?.source == name ? next.createdAt : now)
        next.restore = hold
        next.rollout = nil
        next.rollbackReason = ""
        next.moves = next.moves.filter { !next.isHeld($0.key) }
        next.volumes = current?.volumes ?? VolumeCatalog()
        next.followVolumes()
        guard attempt != nil, definition != nil else { return next }
        // Services start in the order of their dependencies, as in a first deploy.
        var rollout = Rollout(former: [.init(app: App(name: name), images: [:])])
        for service in next.services where current?.isRestoring(service.name) == true && !next.isRestoring(service.name)
        {
            let steps = reruns.contains(service.name) ? Array(service.deployRuns.indices) : []
            guard service.replicas > 0, !steps.isEmpty || !service.dependsOn.isEmpty else { continue }
            rollout.stages[service.name] = .init(isNew: true, steps: steps)
        }
        if !rollout.stages.isEmpty { next.rollout = rollout }
        return next
    }
}

extension DesiredApp {
    /// Throws if a rollout is in the way of restoring a volume. A first deploy that has failed is not, because it may have
    /// failed for lack of that data.
    package func checkNoUpdate() throws {
        if restore == nil, rollout?.isFirstDeploy != true || rollout?.state != .paused { try checkNoRollout() }
    }
}

extension Orchestrator {
    /// The nodes that respond, with their volumes of an app.
    package func placementInput(restoring app: App) async -> PlacementInput {
        var app = app
        // Look up the host paths of global services too.
        for index in app.services.indices { app.services[index].isGlobal = false }
        var input = await context.scheduler.input(for: app.name, spec: app)
        let usable = input.cordoned.union(input.nodes.map(\.id))
        input.unavailable.removeAll { !usable.contains($0.id) }
        input.homes = input.homes.filter { usable.contains($0.value) }
        return input
    }

    /// Checks an app's host names and ports against the other apps and the nodes.
    package func checkRestore(of desired: DesiredApp) async throws {
        try await CommandChecks(context: context).checkConflicts(of: desired.app)
        try await context.scheduler.checkPorts(of: desired, since: context.cache.current.apps[desired.app.name])
    }

    /// Returns why each service could not get its image, without pulling any. A registry that is down does not count.
    ///
    /// - Parameter saved: the images that the backup has.
    package func missingImages(of desired: DesiredApp, besides saved: Set<String>) async -> [String: String] {
        let placed = Set(desired.assignment.entries.map(\.slot.service))
        return await withTaskGroup(of: (String, String?).self) { [context] group in
            for service in desired.pinned.services where placed.contains(service.name) {
                for image in service.requiredImages where !saved.contains(image) {
                    group.addTask { (service.name, await ImageResolver(context: context).whyMissing(image)) }
                }
            }
            return await group.reduce(into: [:]) { $0[$1.0] = $0[$1.0] ?? $1.1 }
        }
    }

    /// Pulls an app's images on its nodes, and returns why each service cannot get its own.
    package func pullImages(of desired: DesiredApp) async throws -> [String: String] {
        try await context.scheduler.pullFailures(of: desired)
    }

    /// Runs `body` to its end even if the caller leaves. Only the daemon's shutdown cancels it.
    package func withoutInterruption(_ body: @escaping @Sendable () async throws -> Void) async throws {
        try await context.jobs.perform(body)
    }
}
