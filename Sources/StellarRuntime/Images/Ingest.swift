import FoundationEssentials
import StellarRPC
import StellarRPCProtobuf
import StellarSystem

/// Streams one blob into the content store, resuming any earlier partial write. containerd verifies the digest.
struct Ingest: Sendable {
    enum Outcome: Sendable, Hashable {
        /// The store had it already.
        case existed
        case written
    }

    /// A function that passes the blob's bytes to `sink` in order, starting at `offset`.
    typealias Source = (_ offset: Int64, _ sink: (Data) async throws -> Void) async throws -> Void

    let store: ContentStore
    let descriptor: Descriptor
    /// The write's reference, such as `layer-sha256:…`. For a registry's image it matches containerd's own clients, so that
    /// concurrent writes of the same blob wait for each other.
    let reference: String
    let labels: [String: String]
    /// For messages: `layer … of image …`.
    let name: String
    /// Whether partial content stays if the write is interrupted.
    var isResumable = false

    /// Writes in flight that containerd has not acknowledged. Two keep it busy, and limit a layer's memory here to two
    /// messages of at most 256 KiB.
    private static let unconfirmed = 2
    /// How often another client's write of the same object is polled: soon at first, then twice a second.
    private static let polling = Backoff(from: .milliseconds(20), to: .milliseconds(500))
    /// After this many polls without growth the other client may have abandoned its write: try to take it over.
    private static let idlePolls = 4
    /// Another client's write without growth for this long is stuck.
    private static let stuckAfter = Duration.seconds(120)
    /// Restarts of a write whose partial file another client removed.
    private static let restarts = 2

    /// Writes the bytes of `source`. A failure leaves no partial content, unless ``isResumable`` applies.
    ///
    /// Writes of the same blob from this process are serialized before they reach containerd, so that one write's
    /// cleanup cannot disturb another.
    ///
    /// - Parameters:
    ///   - waiting: called when another pull writes the same object.
    ///   - progress: called with the number of bytes written.
    func write(
        from source: Source,
        waiting: @Sendable () -> Void = {},
        progress: @escaping @Sendable (Int64) -> Void = { _ in }
    ) async throws -> Outcome {
        try await store.runtime.writing.withLock(reference, waiting: waiting) {
            try await turn(source, waiting, progress)
        }
    }

    private func turn(
        _ source: Source,
        _ waiting: () -> Void,
        _ progress: @escaping @Sendable (Int64) -> Void
    ) async throws -> Outcome {
        var restarts = 0
        var line = Line()
        while true {
            do {
                return try await attempt(source, progress)
            } catch Failure.exists {
                return .existed
            } catch Failure.locked {
                waiting()
                try await wait(in: &line)
            } catch Failure.lost where restarts < Self.restarts {
                restarts += 1
            } catch Failure.spoilt where restarts < Self.restarts {
                restarts += 1
                await giveUp()
            } catch {
                if !(isResumable && isWorthResuming(error)) { await giveUp() }
                throw (error as? Failure).map { explain($0) } ?? error
            }
        }
    }

    private enum Failure: Error {
        case exists
        /// Another client is writing it.
        case locked
        /// The partial file does not exist any more.
        case lost(RPCError)
        /// The resumed partial content is corrupt.
        case spoilt(ImageError)
    }

    /// Removes the partial content.
    private func giveUp() async {
        let (store, reference) = (store, reference)
        await shielded { await store.abort(reference) }
    }

    private func explain(_ failure: Failure) -> any Error {
        switch failure {
        case .lost(let error): store.runtime.explained(error, about: name)
        case .spoilt(let error): error
        case .exists, .locked: failure
        }
    }

    private func attempt(_ source: Source, _ progress: @escaping @Sendable (Int64) -> Void) async throws -> Outcome {
        var start = Int64(0)
        do {
            return try await store.runtime.client.withCall(
                ContentMethod.write,
                sending: ContainerdContentWriteContentRequest.self,
                returning: ContainerdContentWriteContentResponse.self,
                options: store.runtime.options(timeout: nil, lease: store.lease)
            ) { call in
                try await exchange(call, source, progress, &start)
            }
        } catch let error as RPCError {
            switch error.code {
            case .alreadyExists: throw Failure.exists
            case .unavailable where error.message.contains("locked"): throw Failure.locked  // why: containerd's text
            case .notFound: throw Failure.lost(error)
            // why: containerd's text
            case .unknown where error.message.contains("no such file"): throw Failure.lost(error)
            case .failedPrecondition where error.message.contains("unexpected commit"):  // why: containerd's text
                let corrupt = ImageError(.corrupt, "\(name) is corrupt: \(Self.mismatch(error.message))")
                throw start > 0 ? Failure.spoilt(corrupt) : corrupt
            default: throw store.runtime.explained(error, about: name)
            }
        }
    }

    private func exchange(
        _ call: RPCTypedCall<ContainerdContentWriteContentRequest, ContainerdContentWriteContentResponse>,
        _ source: Source,
        _ progress: @escaping @Sendable (Int64) -> Void,
        _ start: inout Int64
    ) async throws -> Outcome {
        var responses = call.responses.makeAsyncIterator()
        var request = ContainerdContentWriteContentRequest()
        request.action = .stat
        request.ref = reference
        request.total = descriptor.size
        request.expected = descriptor.digest.description
        try await call.send(request)
        start = try await responses.next()?.offset ?? 0
        var position = start
        if position > 0, position < descriptor.size { progress(position) }

        var unconfirmed = 0
        try await source(start) { chunk in
            var request = ContainerdContentWriteContentRequest()
            request.action = .write
            request.offset = position
            request.data = chunk
            try await call.send(request)
            position += Int64(chunk.count)
            unconfirmed += 1
            if unconfirmed > Self.unconfirmed {
                _ = try await responses.next()
                unconfirmed -= 1
            }
            progress(position)
        }
        while unconfirmed > 0 {
            _ = try await responses.next()
            unconfirmed -= 1
        }
        request.action = .commit
        request.offset = position
        request.labels = labels
        try await call.send(request)
        call.finishSending()
        while try await responses.next() != nil {}
        return .written
    }

    /// Rewrites containerd's "unexpected commit digest A, expected B: …" as "expected B, got A".
    static func mismatch(_ message: String) -> String {
        let digests = message.split { " ,".contains($0) }.compactMap { word in
            ContentDigest(word.hasSuffix(":") ? word.dropLast() : word)
        }
        guard digests.count == 2 else { return message }
        return "expected \(digests[1]), got \(digests[0])"
    }

    /// The last known progress of another client's write of the same object.
    private struct Line {
        var offset = Int64(-1)
        var since = ContinuousClock.now
    }

    /// Waits until another client's write ends, or stops growing and may be abandoned.
    ///
    /// It only reads the status: an attempt to open a write that another client holds locks containerd's database, and
    /// with it all other writes, for half a second.
    private func wait(in line: inout Line) async throws {
        var pause = Self.polling.first
        var polls = 0
        repeat {
            try await Task.sleep(for: pause)
            pause = Self.polling.delay(after: pause)
            guard let offset = try await store.status(reference)?.offset else { return }
            if offset != line.offset { (line.offset, line.since, polls) = (offset, .now, 0) }
            guard ContinuousClock.now - line.since < Self.stuckAfter else {
                throw ImageError(
                    .unavailable,
                    "\(name): another client holds '\(reference)' in containerd and has made no progress for "
                        + "\(Self.stuckAfter); stop that client, or restart containerd"
                )
            }
            polls += 1
        } while polls < Self.idlePolls
    }
}
