import StellarAgent
import StellarCore
import StellarState
import StellarStore

/// This node's share of commands, whichever node took them.
struct LocalNode: AppNode {
    var reconciler: Reconciler

    func newest(_ app: String, than known: AppVersion?) -> AppRecord? {
        guard let record = reconciler.store.record(of: app) else { return nil }
        if let known, record.version <= known { return nil }
        return record
    }

    func resolve(_ image: String, _ policy: PullPolicy?) async throws -> ResolvedImage {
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

    func prepare(_ images: [Slot], _ progress: @escaping Progress) async throws -> AppOutcome {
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

    /// The work goes on when the caller goes away.
    func apply(_ record: AppRecord, _ occasion: Occasion, _ progress: @escaping Progress) async throws -> AppOutcome {
        guard record.isOfOneApp else {
            throw AppError(.invalidArgument, "\(record.command.key) is no record of an app")
        }
        let (reconciler, name) = (reconciler, record.app)
        return try await reconciler.queue.perform {
            try await reconciler.holding(name) {
                if reconciler.store.record(of: name) != record { try await reconciler.store.take(record.entries) }
                try await reconciler.recover()
                return try await Self.applied(record, occasion, reconciler, progress)
            }
        }
    }

    private static func applied(
        _ record: AppRecord,
        _ occasion: Occasion,
        _ reconciler: Reconciler,
        _ progress: @escaping Progress
    ) async throws -> AppOutcome {
        let (name, book) = (record.app, reconciler.book)
        book.refresh(name)
        await reconciler.apply(name)
        if let reason = book.current.undecodable[name] {
            throw AppError(.failedPrecondition, "cannot decode the record of \(name): \(reason)")
        }
        var outcome = AppOutcome()
        if book.current.versions[name] == record.version {
            outcome.failures = await reconciler.reconcile(name, occasion, progress)
            // So that the node that took the command knows what runs here as soon as it says so.
            outcome.facts = try await reconciler.currentStatus(of: [name])
        }
        let version = book.current.versions[name]
        if version != record.version { outcome.superseded = version }
        return outcome
    }

    func restart(_ ids: [ContainerID], _ progress: @escaping Progress) async throws -> AppOutcome {
        let reconciler = reconciler
        return try await reconciler.queue.perform {
            try await reconciler.recover()
            let failures = await reconciler.restart(ids, progress)
            let facts = try await reconciler.currentStatus(of: Set(ids.map(\.app)))
            return AppOutcome(failures: failures, facts: facts)
        }
    }
}
