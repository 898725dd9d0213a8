import FoundationEssentials
import Logging
import StellarCore
import StellarRPC
import StellarRPCProtobuf
import StellarSystem
import SwiftProtobuf

/// A client for containerd's content store. An optional lease protects the content it uses from garbage collection.
struct ContentStore: Sendable {
    let runtime: ContainerRuntime
    var lease: String?

    /// Makes a unary call under the lease.
    @discardableResult
    func call<Request, Response>(
        _ method: ContainerdMethod<Request, Response>,
        _ request: Request,
        timeout: Duration? = ContainerRuntime.quickTimeout,
        naming thing: @autoclosure () -> String
    ) async throws -> Response {
        try await runtime.call(method, request, timeout: timeout, lease: lease, naming: thing())
    }

    /// Returns a blob's size and labels, or nil if it is not in the store.
    func info(_ digest: ContentDigest) async throws -> ContainerdContentInfo? {
        var request = ContainerdContentInfoRequest()
        request.digest = digest.description
        return try await ifPresent { try await call(ContentMethod.info, request, naming: "content \(digest)").info }
    }

    /// Reads a small blob into memory. Returns nil if it is not in the store.
    func read(_ digest: ContentDigest, limit: Int) async throws -> Data? {
        var request = ContainerdContentReadContentRequest()
        request.digest = digest.description
        do {
            return try await runtime.client.serverStreaming(
                ContentMethod.read,
                request,
                returning: ContainerdContentReadContentResponse.self,
                options: runtime.options(timeout: ContainerRuntime.slowTimeout, lease: lease)
            ) { responses in
                var bytes = Data()
                for try await response in responses {
                    bytes.append(response.data)
                    guard bytes.count <= limit else {
                        throw ImageError(.tooLarge, "content \(digest) is larger than \(limit) bytes")
                    }
                }
                return bytes
            }
        } catch  where says(error, .notFound) {
            return nil
        } catch let error as RPCError {
            throw runtime.explained(error, about: "content \(digest)")
        }
    }

    /// Sets labels; other labels stay.
    func setLabels(_ labels: [String: String], on digest: ContentDigest) async throws {
        guard !labels.isEmpty else { return }
        var request = ContainerdContentUpdateRequest()
        request.info.digest = digest.description
        request.info.labels = labels
        request.updateMask.paths = labels.keys.sorted().map { "labels.\($0)" }
        try await call(ContentMethod.update, request, naming: "labels of content \(digest)")
    }

    /// Adds a repository to the sources of content.
    ///
    /// - Returns: the content's size in bytes; nil if it does not exist.
    func addSource(registry: String, repository: String, to digest: ContentDigest) async throws -> Int64? {
        let key = ContentLabels.source(of: registry)
        guard let present = try await info(digest) else { return nil }
        if let value = ContentLabels.sources(present.labels[key], adding: repository, key: key) {
            try await setLabels([key: value], on: digest)
        }
        return present.size
    }

    /// Adds a snapshot to the lease, regardless of which client created it.
    ///
    /// - Returns: false if there is no lease.
    func hold(snapshot key: ContentDigest, of snapshotter: String) async throws -> Bool {
        guard let lease else { return false }
        var request = ContainerdLeasesAddResourceRequest()
        request.id = lease
        request.resource.id = key.description
        request.resource.type = "snapshots/\(snapshotter)"
        try await call(LeasesMethod.addResource, request, naming: "snapshot \(key)")
        return true
    }

    /// The number of abort attempts and their delays, which take about seven seconds in total.
    private static let abortTries = 10
    private static let abortBackoff = Backoff(from: .milliseconds(15), to: .seconds(4))

    /// Aborts an unfinished write whose stream has ended, and removes its data.
    ///
    /// containerd closes the write's file some time after the end of the stream, and then writes another file beside
    /// it. An abort at this moment fails ("directory not empty") and is retried.
    func abort(_ reference: String) async {
        var request = ContainerdContentAbortRequest()
        request.ref = reference
        for attempt in 1...Self.abortTries {
            do {
                try await call(ContentMethod.abort, request, naming: "unfinished content \(reference)")
                return
            } catch  where says(error, .notFound) {
                return
            } catch {
                let isOver = says(error, .unavailable) || says(error, .deadlineExceeded) || attempt == Self.abortTries
                if isOver {
                    runtime.logger.warning(
                        "cannot remove unfinished content; it will be removed with its lease",
                        metadata: ["reason": "\(error)"]
                    )
                    return
                }
            }
            try? await Task.sleep(for: Self.abortBackoff.delay(failures: attempt))
        }
    }

    /// The status of the write that holds `reference`; nil if no write holds it.
    func status(_ reference: String) async throws -> ContainerdContentStatus? {
        var request = ContainerdContentStatusRequest()
        request.ref = reference
        return try await ifPresent {
            try await call(ContentMethod.status, request, naming: "unfinished content \(reference)").status
        }
    }
}
