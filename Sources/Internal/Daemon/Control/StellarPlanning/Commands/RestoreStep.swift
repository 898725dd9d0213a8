import StellarCore

/// A change that a restore makes to an app. Unlike a deploy it never rolls back, because the data changes with it.
package struct RestoreStep: Sendable, Hashable, Codable {
    /// The app's new state, with its replicas placed; nil keeps the current one.
    package var definition: DesiredApp?
    /// The services that must not run after this step; nil ends the restore.
    var hold: RestoreHold?
    /// The ``RestoreHold/id`` that the app must have; nil in the first step.
    package var attempt: UInt64?
    /// The services whose jobs or `pre_start` steps run. The results of the others are in the restored data.
    var reruns: Set<String>
    /// In the last step: the app's new ``DesiredApp/undoBackup``.
    package var undoBackup: String?

    package init(definition: DesiredApp?, hold: RestoreHold?, continuing attempt: UInt64?, reruns: Set<String> = []) {
        self.definition = definition
        self.hold = hold
        self.attempt = attempt
        self.reruns = reruns
    }

    func apply(to current: DesiredApp?, named name: String, with inputs: AppCommand.Inputs) throws -> DesiredApp {
        guard attempt == nil || attempt == current?.restore?.id, var next = definition ?? current else {
            throw AppError(.aborted, "app \(name) was removed, or a newer restore has taken over")
        }
        if definition == nil, attempt == nil { next = try next.endingUpdate(inputs.placement) }
        let createdAt: Int64 = current?.createdAt ?? (hold?.source == name ? next.createdAt : inputs.now)
        // The release is from the history of another app: the original of a copy, or an earlier one of this name.
        if createdAt != next.createdAt { next.release.parent = nil }
        next.createdAt = createdAt
        next.restore = hold
        next.rollout = nil
        next.lastFailure = nil
        next.moves = next.moves.filter { !next.isHeld($0.key) }
        next.volumes = current?.volumes ?? VolumeCatalog()
        next.followVolumes()
        guard attempt != nil, definition != nil else { return next }
        // Services start in the order of their dependencies.
        let restored = next.services.filter { current?.isRestoring($0.name) == true && !next.isRestoring($0.name) }
        var rollout = Rollout(.restoring(services: Set(restored.map(\.name))))
        for service in restored {
            let steps = reruns.contains(service.name) ? Array(service.deployRuns.indices) : []
            guard service.replicas > 0, !steps.isEmpty || !service.dependsOn.isEmpty else { continue }
            rollout.stages[service.name] = .init(isNew: true, steps: steps)
        }
        if !rollout.stages.isEmpty { next.rollout = rollout }
        return next
    }
}

extension DesiredApp {
    /// Throws if a rollout is in the way of restoring a volume. That of an earlier attempt is not, and neither is one that
    /// waits for a node, because the volume may have been lost with that node.
    package func checkNoUpdate(available: Set<String>) throws {
        if restore == nil, !isWaitingForNode(available: available) { try checkNoRollout() }
    }

    /// The state in which a deploy that waits for a node has stopped, so that no service skips its steps.
    fileprivate func endingUpdate(_ input: PlacementInput) throws -> DesiredApp {
        let available = input.available
        try checkNoUpdate(available: available)
        guard canRollBack, let absent = assignment.entries.first(where: { !available.contains($0.node) }) else {
            return self
        }
        let reason = "a volume was restored while the deploy was waiting for \(absent.node)"
        var next = stopping(in: absent.slot.service, because: reason, input).finished
        for service in next.app.services { next.resize(service.name) }
        return next
    }
}
