import NIOPosix

/// Runs a call that blocks, such as file I/O, outside the cooperative thread pool. A call that has started always finishes.
///
/// - Parameter evenIfCancelled: If false, cancellation throws `CancellationError` while the call waits for a thread.
package func blocking<R: Sendable>(
    evenIfCancelled: Bool = false,
    _ body: @escaping @Sendable () throws -> R
) async throws -> R {
    guard evenIfCancelled else { return try await NIOThreadPool.singleton.runIfActive(body) }
    return try await shielded { try await NIOThreadPool.singleton.runIfActive(body) }
}

/// Runs `body` to completion even if the calling task is cancelled. Use it for cleanup. `body` needs its own timeout.
package func shielded<R: Sendable>(_ body: @escaping @Sendable () async -> R) async -> R {
    // An unstructured task does not inherit the cancellation; it is awaited here, so it does not outlive the call.
    await Task { await body() }.value
}

package func shielded<R: Sendable>(_ body: @escaping @Sendable () async throws -> R) async throws -> R {
    try await Task { try await body() }.value
}

/// Throws if the task is already cancelled, and otherwise runs `body` to completion. `body` needs its own timeout.
package func uninterrupted<R: Sendable>(_ body: @escaping @Sendable () async throws -> R) async throws -> R {
    try Task.checkCancellation()
    return try await shielded(body)
}

/// Returns the result or error of the closure that finishes first, after cancelling the other one and waiting for it.
package func race<R: Sendable>(
    _ body: @escaping @Sendable () async throws -> R,
    against other: @escaping @Sendable () async throws -> R
) async throws -> R {
    try await withThrowingTaskGroup(of: R.self) { group in
        group.addTask { try await body() }
        group.addTask { try await other() }
        defer { group.cancelAll() }
        guard let first = try await group.next() else { throw CancellationError() }
        return first
    }
}

extension HostClock {
    /// Runs `body`. After `limit`, cancels it, waits for it to return, and throws `error`.
    package func withTimeout<R: Sendable>(
        _ limit: Duration,
        throwing error: any Error = CancellationError(),
        _ body: @escaping @Sendable () async throws -> R
    ) async throws -> R {
        try await race(body) {
            try await sleep(for: limit)
            throw error
        }
    }
}
