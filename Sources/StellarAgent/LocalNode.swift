package import StellarCore
package import StellarState
import StellarStore

/// This node's agent, as the orchestrator of any node calls it.
package struct LocalNode: LocalAppNode {
    package let reconciler: Reconciler

    package init(reconciler: Reconciler) { self.reconciler = reconciler }

    package func responds() -> Bool { true }

    package func records(of app: String, newerThan known: AppVersion?) -> AppRecords? {
        guard let records = reconciler.store.records(of: app) else { return nil }
        if let known, records.version == known || records.version.command < known.command { return nil }
        return records
    }

    package func resolve(_ image: String, _ policy: PullPolicy?) async throws -> ResolvedImage {
        let runtime = reconciler.runner.runtime
        if policy == .missing || policy == .never, let digest = try await runtime.localDigest(image) {
            return ResolvedImage(digest: digest)
        }
        guard policy != .never else {
            throw Cause(.notFound, "image \(image) is not on node \(reconciler.node.id), and its pull_policy is never")
        }
        do {
            return ResolvedImage(digest: try await runtime.registryDigest(image))
        } catch {
            guard policy == nil, let digest = try? await runtime.localDigest(image) else { throw error }
            let reason = Cause(of: error).message
            return ResolvedImage(digest: digest, note: "\(reason); the image that \(reconciler.node.id) has is used")
        }
    }

    package func prepare(_ images: [Slot], _ progress: @escaping ProgressHandler) async throws -> AppOutcome {
        do {
            try await reconciler.prepare(images, progress)
            var outcome = AppOutcome()
            for image in images.map(\.service.image) where try await reconciler.runner.runtime.declaresVolumes(image) {
                outcome.imagesWithVolumes.insert(image)
            }
            return outcome
        } catch let failure as SlotFailure {
            return AppOutcome(failures: [failure])
        }
    }

    /// The work continues if the caller disconnects.
    package func apply(
        _ records: AppRecords,
        _ occasion: Occasion,
        _ progress: @escaping ProgressHandler
    ) async throws -> AppOutcome {
        try await reconciler.queue.perform {
            try await reconciler.holding(records.app) {
                if reconciler.store.records(of: records.app) != records {
                    try await reconciler.store.take(records.entries)
                }
                try await reconciler.recover()
                return try await reconcile(records, occasion, progress)
            }
        }
    }

    private func reconcile(
        _ records: AppRecords,
        _ occasion: Occasion,
        _ progress: @escaping ProgressHandler
    ) async throws -> AppOutcome {
        let (name, cache, sent) = (records.app, reconciler.cache, records.version)
        cache.refresh(name)
        await reconciler.apply(name)
        if let reason = cache.current.undecodable[name] {
            throw Cause(.failedPrecondition, "cannot decode the record of \(name): \(reason)")
        }
        var outcome = AppOutcome()
        // Failures of another revision or batch would mislead the caller. Extra placement records do not matter.
        if let version = cache.current.versions[name], version.command == sent.command, version.status == sent.status {
            outcome.failures = await reconciler.reconcile(name, occasion, progress)
            outcome.statuses = try await reconciler.currentStatus(of: [name])
        }
        if let latest = cache.current.versions[name]?.command, latest != sent.command { outcome.superseded = latest }
        return outcome
    }

    package func restart(_ ids: [ContainerID], _ progress: @escaping ProgressHandler) async throws -> AppOutcome {
        try await reconciler.queue.perform {
            try await reconciler.recover()
            let failures = await reconciler.restart(ids, progress)
            return AppOutcome(failures: failures, statuses: try await reconciler.currentStatus(of: Set(ids.map(\.app))))
        }
    }

    package func waitForInitialSync() async { await reconciler.receiveRecords() }

    package func recover() async throws { try await reconciler.recover() }

    package func checkAddresses(for slots: [Slot]) async throws {
        try await reconciler.addresses.checkRoom(for: slots.filter(\.service.network).map(\.id.description))
    }

    package func holding<Result: Sendable>(
        _ app: String,
        _ body: @Sendable () async throws -> Result
    ) async rethrows -> Result {
        try await reconciler.holding(app, body)
    }

    package func replaceContainer(_ id: ContainerID) async throws {
        guard await reconciler.statuses[id] != nil else {
            throw Cause(.notFound, "container \(id) not found on \(reconciler.node.id)")
        }
        if let failure = try await reconciler.replaceContainer(id) { throw failure }
    }
}
