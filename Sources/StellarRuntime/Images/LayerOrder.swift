import Synchronization

/// Prioritizes lower layers among concurrent downloads.
///
/// Layers are unpacked from the bottom up. If downloads shared the bandwidth evenly, they would all finish together and
/// delay unpacking. A layer therefore delivers bytes only while every lower layer is waiting for the network. On a slow
/// network all layers download at once. On a fast one they arrive in order, and each is unpacked while the next
/// downloads.
final class LayerOrder: Sendable {
    private struct State {
        /// Layers that have bytes ready.
        var busy: Set<Int> = []
        var waiting: [Int: CheckedContinuation<Void, any Error>] = [:]

        /// Marks `layer` busy and returns true, unless a lower layer is busy.
        mutating func take(_ layer: Int) -> Bool {
            guard !busy.contains(where: { $0 < layer }) else { return false }
            busy.insert(layer)
            return true
        }
    }

    private let state = Mutex(State())

    /// Waits until no lower layer has bytes ready. Only one task may wait for each layer.
    ///
    /// - Throws: CancellationError.
    func turn(of layer: Int) async throws {
        if state.withLock({ $0.take(layer) }) { return }
        try await withTaskCancellationHandler {
            try await withCheckedThrowingContinuation { (continuation: CheckedContinuation<Void, any Error>) in
                let outcome: Result<Void, any Error>? = state.withLock { state in
                    if Task.isCancelled { return .failure(CancellationError()) }
                    if state.take(layer) { return .success(()) }
                    state.waiting[layer] = continuation
                    return nil
                }
                if let outcome { continuation.resume(with: outcome) }
            }
        } onCancel: {
            let waiter = state.withLock { $0.waiting.removeValue(forKey: layer) }
            waiter?.resume(throwing: CancellationError())
        }
    }

    /// Marks `layer` as finished or waiting for the network, so that higher layers can continue.
    func rest(_ layer: Int) {
        let next = state.withLock { state -> [CheckedContinuation<Void, any Error>] in
            guard state.busy.remove(layer) != nil else { return [] }
            return state.waiting.keys.sorted().filter { state.take($0) }.compactMap {
                state.waiting.removeValue(forKey: $0)
            }
        }
        for continuation in next { continuation.resume() }
    }
}
