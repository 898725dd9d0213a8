import Synchronization

/// An async lock per key. Waiting tasks acquire a key in FIFO order. With a capacity above one, it is a counting
/// semaphore.
///
/// With ``withLock(_:waiting:isolation:_:)``, a cancelled task stops waiting. Use
/// ``withUncancelledLock(_:isolation:_:)`` for work that must always run, such as cleanup.
package final class KeyedLock<Key: Hashable & Sendable>: Sendable {
    private struct Waiter {
        let id: UInt64
        let continuation: CheckedContinuation<Void, any Error>
    }

    private struct Line {
        var holders = 0
        var waiters: [Waiter] = []
    }

    private struct State {
        let capacity: Int
        /// The keys that are held.
        var lines: [Key: Line] = [:]
        var nextID: UInt64 = 0

        /// Takes the key, unless it has as many holders as it can have.
        mutating func take(_ key: Key) -> Bool {
            guard lines[key]?.holders ?? 0 < capacity else { return false }
            lines[key, default: Line()].holders += 1
            return true
        }

        mutating func join(_ key: Key, _ continuation: CheckedContinuation<Void, any Error>, id: UInt64) {
            lines[key]?.waiters.append(Waiter(id: id, continuation: continuation))
        }
    }

    private let state: Mutex<State>

    /// - Parameter capacity: How many tasks can hold one key at the same time; at least 1.
    package init(capacity: Int = 1) { state = Mutex(State(capacity: capacity)) }

    /// Whether a task holds the key.
    package func isHeld(_ key: Key) -> Bool { state.withLock { $0.lines[key] != nil } }

    /// Runs `body` while holding the key.
    ///
    /// - Parameter waiting: Called before waiting, if another task holds the key.
    /// - Throws: `CancellationError` if the task is cancelled while it waits, or the error of `body`.
    package func withLock<R>(
        _ key: Key,
        waiting: () -> Void = {},
        isolation: isolated (any Actor)? = #isolation,
        _ body: () async throws -> R
    ) async throws -> R {
        if !state.withLock({ $0.take(key) }) {
            waiting()
            try await wait(for: key)
        }
        defer { release(key) }
        return try await body()
    }

    /// Runs `body` while holding the key, even if the task is cancelled.
    package func withUncancelledLock<R>(
        _ key: Key,
        isolation: isolated (any Actor)? = #isolation,
        _ body: () async throws -> R
    ) async rethrows -> R {
        if !state.withLock({ $0.take(key) }) { await waitUncancelled(for: key) }
        defer { release(key) }
        return try await body()
    }

    private func wait(for key: Key, isolation: isolated (any Actor)? = #isolation) async throws {
        let id = state.withLock { state in
            state.nextID += 1
            return state.nextID
        }
        try await withTaskCancellationHandler {
            try await withCheckedThrowingContinuation { (continuation: CheckedContinuation<Void, any Error>) in
                let outcome: Result<Void, any Error>? = state.withLock { state in
                    if Task.isCancelled { return .failure(CancellationError()) }
                    if state.take(key) { return .success(()) }
                    state.join(key, continuation, id: id)
                    return nil
                }
                if let outcome { continuation.resume(with: outcome) }
            }
        } onCancel: {
            let waiter = state.withLock { state -> Waiter? in
                guard let place = state.lines[key]?.waiters.firstIndex(where: { $0.id == id }) else { return nil }
                return state.lines[key]?.waiters.remove(at: place)
            }
            waiter?.continuation.resume(throwing: CancellationError())
        }
    }

    private func waitUncancelled(for key: Key, isolation: isolated (any Actor)? = #isolation) async {
        // Only a cancellation makes the wait throw, and this wait has no cancellation handler.
        try? await withCheckedThrowingContinuation { (continuation: CheckedContinuation<Void, any Error>) in
            let isFree = state.withLock { state in
                if state.take(key) { return true }
                state.nextID += 1
                state.join(key, continuation, id: state.nextID)
                return false
            }
            if isFree { continuation.resume() }
        }
    }

    private func release(_ key: Key) {
        let next = state.withLock { state -> Waiter? in
            guard let line = state.lines[key] else { return nil }
            guard line.waiters.isEmpty else { return state.lines[key]?.waiters.removeFirst() }
            state.lines[key] = line.holders > 1 ? Line(holders: line.holders - 1) : nil
            return nil
        }
        next?.continuation.resume()
    }
}

/// An async lock that tasks acquire in FIFO order.
package struct AsyncLock: Sendable {
    private let lock = KeyedLock<Int>()

    package init() {}

    /// Runs `body` while holding the lock, even if the task is cancelled.
    package func withLock<R>(
        isolation: isolated (any Actor)? = #isolation,
        _ body: () async throws -> R
    ) async rethrows -> R {
        try await lock.withUncancelledLock(0, body)
    }
}
