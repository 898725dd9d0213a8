import Synchronization

/// Work that somebody else may end before it is done, each under a key of its own.
package final class CancellableTasks<Key: Hashable & Sendable>: Sendable {
    private struct Work {
        /// Ends the part that runs; nil between two parts.
        var end: AsyncStream<String?>.Continuation?
        /// Set when it was ended, with who ended it had to say.
        var ended: String??
        /// It has parts, which ``during(_:_:)`` holds together.
        var hasParts = false
    }

    private let all = Mutex<[Key: Work]>([:])

    package init() {}

    /// Holds several calls of ``run(_:isEndedAs:_:)`` together: what ends one, or comes between two, ends all that follow.
    package func during<Result: Sendable>(_ key: Key, _ body: () async throws -> Result) async rethrows -> Result {
        all.withLock { $0[key] = Work(hasParts: true) }
        defer { all.withLock { $0[key] = nil } }
        return try await body()
    }

    /// - Parameter reason: Why it was ended, of the error Aborted that is thrown then, unless who ended it says so.
    package func run<Result: Sendable>(
        _ key: Key,
        isEndedAs reason: String,
        _ body: @escaping @Sendable () async throws -> Result
    ) async throws -> Result {
        let (end, continuation) = AsyncStream<String?>.makeStream(bufferingPolicy: .bufferingNewest(1))
        let ended = all.withLock { all in
            all[key, default: Work()].end = continuation
            return all[key]?.ended
        }
        defer {
            all.withLock { $0[key] = $0[key]?.hasParts == true ? Work(ended: $0[key]?.ended, hasParts: true) : nil }
        }
        if let ended { throw Cause(.aborted, ended ?? reason) }
        return try await withThrowingTaskGroup(of: Result?.self) { group in
            group.addTask { try await body() }
            group.addTask {
                for await own in end { throw Cause(.aborted, own ?? reason) }
                return nil
            }
            defer { group.cancelAll() }
            while let result = try await group.next() {
                if let result { return result }
            }
            throw CancellationError()
        }
    }

    /// - Returns: Whether there was something to end.
    @discardableResult
    package func end(_ key: Key, as reason: String? = nil) -> Bool {
        all.withLock { all in
            guard all[key] != nil else { return false }
            all[key]?.ended = .some(reason)
            all[key]?.end?.yield(reason)
            return true
        }
    }

    package func isRunning(_ key: Key) -> Bool { all.withLock { $0[key] != nil } }
}
