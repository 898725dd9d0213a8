import StellarCore
import Synchronization

/// Interrupts calls that have no deadline when the runtime closes, because closing waits for every call.
final class RuntimeLifetime: Sendable {
    static let closed = StellarError(.unavailable, "the container runtime is closed")

    /// The cancel function of each task, or nil after ``end()``.
    private let tasks = Mutex<[Int: @Sendable () -> Void]?>([:])
    private let lastID = Atomic(0)

    var hasEnded: Bool { tasks.withLock { $0 == nil } }

    /// Runs `body`, and cancels it if the runtime closes.
    func run<Value: Sendable>(_ body: @escaping @Sendable () async throws -> Value) async throws -> Value {
        let id = lastID.add(1, ordering: .relaxed).newValue
        let task = Task { try await body() }
        tasks.withLock { $0?[id] = { task.cancel() } }
        defer { tasks.withLock { $0?[id] = nil } }
        if hasEnded { task.cancel() }
        do {
            return try await withTaskCancellationHandler {
                try await task.value
            } onCancel: {
                task.cancel()
            }
        } catch is CancellationError where !Task.isCancelled {
            throw Self.closed
        }
    }

    func end() {
        guard let running = tasks.withLock({ $0.take() }) else { return }
        for cancel in running.values { cancel() }
    }
}
