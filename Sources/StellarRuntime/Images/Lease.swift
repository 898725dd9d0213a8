import FoundationEssentials
import Logging
import StellarCore
import StellarRPC
import StellarRPCProtobuf
import StellarSystem
import SwiftProtobuf
import Synchronization

/// Leases protect an image from garbage collection during a pull (containerd, docs/garbage-collection.md).
extension ContainerRuntime {
    /// The lease lifetime in seconds, chosen to outlast the slowest pull.
    static let leaseLifetime = 24.0 * 3600
    /// The timeout for a deletion with garbage collection, which scans all of containerd's objects.
    private static let collectTimeout = Duration.seconds(60)

    /// Runs `body` under a lease and always deletes the lease; after a failure the garbage collector removes partial
    /// content at once.
    func withLease<R: Sendable>(for reference: String, _ body: (String) async throws -> R) async throws -> R {
        let id = "stellar-pull-" + UUID().uuidString.lowercased()
        var request = ContainerdLeasesCreateRequest()
        request.id = id
        request.labels = [
            ContentLabels.expiry: Date(timeIntervalSinceNow: Self.leaseLifetime).formatted(.iso8601),
            ContentLabels.pull: String(reference.prefix(ContentLabels.maximumLength - 64)),
        ]
        activeLeases.withLock { _ = $0.insert(id) }
        defer { activeLeases.withLock { _ = $0.remove(id) } }
        do {
            try await createLease(request, for: reference)
            let result = try await body(id)
            await shielded { await self.deleteLease(id, collecting: false) }
            return result
        } catch {
            await shielded { await self.deleteLease(id, collecting: true) }
            throw error
        }
    }

    /// Runs `body` under a lease that stays until it expires if `body` is interrupted, and that the next call with the same
    /// reference takes over.
    ///
    /// - Parameter resumes: Whether an error counts as an interruption.
    func withResumableLease<R: Sendable>(
        for reference: String,
        after resumes: (any Error) -> Bool = isInterruption,
        _ body: (String) async throws -> R
    ) async throws -> R {
        let id = "stellar-push-" + ContentDigest.sha256(Array(reference.utf8)).hexadecimal.prefix(32)
        return try await writing.withLock(id) {
            var request = ContainerdLeasesCreateRequest()
            request.id = id
            request.labels = [ContentLabels.expiry: Date(timeIntervalSinceNow: Self.leaseLifetime).formatted(.iso8601)]
            do { try await createLease(request, for: reference) } catch  where says(error, .alreadyExists) {}
            do {
                let result = try await body(id)
                await shielded { await self.deleteLease(id, collecting: false) }
                return result
            } catch  where !resumes(error) {
                await shielded { await self.deleteLease(id, collecting: true) }
                throw error
            }
        }
    }

    /// Creates a lease, ignoring cancellation. Otherwise the creation could arrive after the deletion and leak the
    /// lease.
    private func createLease(_ request: ContainerdLeasesCreateRequest, for reference: String) async throws {
        _ = try await shielded {
            try await self.call(LeasesMethod.create, request, naming: "lease for image \(reference)")
        }
        try Task.checkCancellation()
    }

    private func deleteLease(_ id: String, collecting: Bool) async {
        var request = ContainerdLeasesDeleteRequest()
        request.id = id
        request.sync = collecting
        do {
            try await call(LeasesMethod.delete, request, timeout: Self.collectTimeout, naming: "lease \(id)")
        } catch  where says(error, .notFound) {
        } catch {
            logger.warning("cannot delete a lease; it expires within a day", metadata: ["reason": "\(error)"])
        }
    }

    /// Deletes the leases and partial content of pulls that were interrupted by a crash.
    ///
    /// Call this at daemon startup. It spares this ``ContainerRuntime``'s active pulls, but not those of other
    /// processes in the same namespace.
    ///
    /// - Returns: The deleted leases.
    @discardableResult
    package func removeAbandonedLeases() async throws -> [String] {
        var request = ContainerdLeasesListRequest()
        request.filters = ["labels.\"\(ContentLabels.pull)\""]
        let response = try await call(LeasesMethod.list, request, naming: "leases")
        let active = activeLeases.withLock { $0 }
        let abandoned = response.leases.map(\.id).filter { !active.contains($0) }
        for id in abandoned { await deleteLease(id, collecting: true) }
        return abandoned
    }
}

/// Whether a push failed because its client went away, and not because of the image or the node.
func isInterruption(_ error: any Error) -> Bool { Task.isCancelled || (error as? ImageError)?.kind == .interrupted }

/// Whether a transfer failed because its source went away, so that the bytes received so far are still good.
func isWorthResuming(_ error: any Error) -> Bool {
    isInterruption(error) || (error as? ImageError)?.kind == .unavailable
}
