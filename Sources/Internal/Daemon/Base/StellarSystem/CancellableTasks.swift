import StellarCore
import Synchronization

/// Runs tasks that other code can cancel by key.
package final class CancellableTasks<Key: Hashable & Sendable>: Sendable {
    private struct Work {
        /// Cancels the current call of ``run(_:isEndedAs:_:)`` for this task; nil while no call is running.
        var end: AsyncStream<String?>.Continuation?
        /// Non-nil once the task has been cancelled. The inner optional is the cancellation reason, if one was given.
        var ended: String??
        /// Whether the task consists of several calls of ``run(_:isEndedAs:_:)``, grouped by ``during(_:_:)``.
        var hasParts = false
    }

    private let all = Mutex<[Key: Work]>([:])

    package init() {}

    /// Treats all calls of ``run(_:isEndedAs:_:)`` for `key` inside `body` as one task. Once that task is cancelled, even
    /// between two calls, all of the later calls throw.
    package func during<Result: Sendable>(_ key: Key, _ body: () async throws -> Result) async rethrows -> Result {
        all.withLock { $0[key] = Work(hasParts: true) }
        defer { all.withLock { $0[key] = nil } }
        return try await body()
    }

    /// Runs `body`, and throws Aborted if ``end(_:as:)`` is called for the key first.
    ///
    /// - Parameter reason: The error message, unless ``end(_:as:)`` gives one.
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
        if let ended { throw StellarError(.aborted, ended ?? reason) }
        return try await withThrowingTaskGroup(of: Result?.self) { group in
            group.addTask { try await body() }
            group.addTask {
                for await own in end { throw StellarError(.aborted, own ?? reason) }
                return nil
            }
            defer { group.cancelAll() }
            while let result = try await group.next() {
                if let result { return result }
            }
            throw CancellationError()
        }
    }

    /// Cancels the task with this key, and returns whether there was one.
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
