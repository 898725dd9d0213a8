/// Runs `body` to completion even if the calling task is cancelled. Use it for cleanup. `body` needs its own timeout.
func shielded<R: Sendable>(_ body: @escaping @Sendable () async -> R) async -> R {
    // An unstructured task does not inherit the cancellation; it is awaited here, so it does not outlive the call.
    await Task { await body() }.value
}

/// Throws if the task is already cancelled, and otherwise runs `body` to completion. `body` needs its own timeout.
func uninterrupted<R: Sendable>(_ body: @escaping @Sendable () async throws -> R) async throws -> R {
    try Task.checkCancellation()
    return try await Task { try await body() }.value
}
