import Synchronization

/// Runs one operation at a time per host, so that a single host cannot occupy every thread.
package final class PerHostSerializer: Sendable {
    /// The FIFO queue of waiters for each host that has an operation running.
    private let waiting = Mutex<[String: [Eventually<Void>]]>([:])

    package init() {}

    /// Runs `work` after the host's earlier operations have finished.
    ///
    /// - Throws: Any error thrown by `work`, or `cancelled` if the task is cancelled while waiting.
    package func take<R>(_ host: String, _ work: () throws -> R) async throws -> R {
        if let turn = join(host) {
            do {
                try await turn.get()
            } catch {
                // The waiter may have been resumed just as it was cancelled. If so, resume the next one.
                if !leave(host, turn) { pass(host) }
                throw error
            }
        }
        defer { pass(host) }
        return try work()
    }

    /// Joins the host's queue. Returns nil if the caller can proceed immediately.
    private func join(_ host: String) -> Eventually<Void>? {
        waiting.withLock { waiting in
            guard waiting[host] != nil else {
                waiting[host] = []
                return nil
            }
            let turn = Eventually<Void>()
            waiting[host]?.append(turn)
            return turn
        }
    }

    /// - Returns: whether it was still waiting.
    private func leave(_ host: String, _ turn: Eventually<Void>) -> Bool {
        waiting.withLock { waiting in
            guard let index = waiting[host]?.firstIndex(where: { $0 === turn }) else { return false }
            waiting[host]?.remove(at: index)
            return true
        }
    }

    private func pass(_ host: String) {
        let next = waiting.withLock { waiting -> Eventually<Void>? in
            guard waiting[host]?.isEmpty == false else {
                waiting[host] = nil
                return nil
            }
            return waiting[host]?.removeFirst()
        }
        next?.set(.success(()))
    }
}
