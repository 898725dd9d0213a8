package import StellarCore
package import StellarPlanning
package import StellarState
package import StellarStore
import StellarSystem

/// The interface through which an orchestrator, on this or another node, calls this node's agent.
package struct LocalNode: LocalAppNode {
    package let reconciler: Reconciler

    package init(reconciler: Reconciler) { self.reconciler = reconciler }

    package func responds() -> Bool { true }

    package func records(of app: String, differentFrom known: AppVersion?) -> AppRecords? {
        guard let records = reconciler.store.records(of: app) else { return nil }
        return records.version == known ? nil : records
    }

    package func store(_ records: AppRecords) async throws {
        if reconciler.store.records(of: records.app) != records { try await reconciler.store.take(records.entries) }
    }

    package func resolve(_ image: String, _ policy: PullPolicy?) async throws -> ResolvedImage {
        let runtime = reconciler.runner.runtime
        if policy == .missing || policy == .never, let digest = try await runtime.localDigest(image) {
            return ResolvedImage(digest: digest)
        }
        guard policy != .never else {
            throw StellarError(
                .notFound,
                "image \(image) is not on node \(reconciler.node.id), and its pull_policy is never"
            )
        }
        do {
            return ResolvedImage(digest: try await runtime.registryDigest(image))
        } catch {
            guard policy == nil, let digest = try? await runtime.localDigest(image) else { throw error }
            let cause = StellarError(of: error)
            guard cause.isOutage else {
                throw StellarError(
                    cause.code,
                    "\(cause.message). To use the image on \(reconciler.node.id), set pull_policy: missing"
                )
            }
            return ResolvedImage(
                digest: digest,
                note: "\(cause.message); using the cached image on \(reconciler.node.id)"
            )
        }
    }

    package func prepare(_ images: [Slot], _ progress: @escaping ProgressHandler) async throws -> AppOutcome {
        do {
            try await reconciler.prepare(images, progress)
            var outcome = AppOutcome()
            for slot in images {
                let paths = try await reconciler.runner.runtime.declaredVolumes(slot.service.image)
                guard paths.count <= Volume.maximumPerImage else {
                    let reason =
                        "image \(slot.service.image) declares \(paths.count) volumes; the limit is \(Volume.maximumPerImage)"
                    throw SlotFailure(id: slot.id, code: .failedPrecondition, reason: reason)
                }
                outcome.imageVolumes[slot.service.image] = paths
                outcome.imagePlatforms[slot.service.image] = try await reconciler.runner.runtime.platforms(
                    of: slot.service.image
                )
            }
            return outcome
        } catch let failure as SlotFailure {
            return AppOutcome(failures: [failure])
        }
    }

    package func apply(
        _ records: AppRecords,
        _ occasion: Occasion,
        by _: Requester,
        _ progress: @escaping ProgressHandler
    ) async throws -> AppOutcome {
        try await apply(records, occasion, progress)
    }

    /// Stores an app's records and updates this node's replicas to match. The update continues even if the caller disconnects.
    package func apply(
        _ records: AppRecords,
        _ occasion: Occasion,
        _ progress: @escaping ProgressHandler
    ) async throws -> AppOutcome {
        try await reconciler.queue.perform {
            try await reconciler.holding(records.app) {
                try await store(records)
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
            throw StellarError(.failedPrecondition, "cannot decode the record of \(name): \(reason)")
        }
        var outcome = AppOutcome()
        // Reconcile and report only if this node's version of the app is the revision and rollout batch that the caller sent.
        // Failures of any other version would mislead the caller. Differences in placement records are ignored.
        if let version = cache.current.versions[name], version.command == sent.command, version.status == sent.status {
            if let desired = cache.current.apps[name] { await reconciler.jobs.dispatch(desired) }
            outcome.failures = await reconciler.reconcile(name, occasion, progress)
            // The daemon is stopping, which says nothing about the replicas. The next one finishes their operations.
            try Task.checkCancellation()
            await reconciler.jobs.report(name, reconciler, to: progress)
            outcome.statuses = try await reconciler.currentStatus(of: [name])
        }
        if let latest = cache.current.versions[name]?.command, latest != sent.command { outcome.superseded = latest }
        return outcome
    }

    package func restart(_ ids: [ContainerID], _ progress: @escaping ProgressHandler) async throws -> AppOutcome {
        try await reconciler.queue.perform {
            try await reconciler.recover()
            // A restart first takes the replica out of routing, so do not begin one that cannot finish.
            try await reconciler.runner.runtime.checkConnection()
            let failures = await reconciler.restart(ids, progress)
            return AppOutcome(failures: failures, statuses: try await reconciler.currentStatus(of: Set(ids.map(\.app))))
        }
    }

    package func lastLines(of id: ContainerID, since: Int64) async -> [String] {
        await reconciler.runner.files.lastLines(id, count: SlotFailure.logLines, since: since)
    }

    package func perform(
        _ request: VolumeRequest,
        by requester: Requester,
        _ progress: @escaping VolumeProgressHandler
    ) async throws -> [StoreEntry] {
        try await reconciler.perform(request, by: requester, progress)
    }

    package func waitForInitialSync() async { await reconciler.receiveRecords() }

    package func recover() async throws {
        try await reconciler.recover()
        await reconciler.withdrawSolvedTrouble()
    }

    package func checkAddresses(for slots: [Slot]) async throws {
        try await reconciler.addresses.checkRoom(for: slots.filter(\.service.network).map(\.id.description))
    }

    package func holding<Result: Sendable>(
        _ app: String,
        _ body: @Sendable () async throws -> Result
    ) async rethrows -> Result {
        try await reconciler.holding(app, body)
    }
}
