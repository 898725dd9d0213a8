package import Logging
import Synchronization

/// Work that is done again until it succeeds. Its last failures are problems of this node.
package final class RecurringWork: Sendable {
    private let failures = Mutex<[String: String]>([:])
    private let logger: Logger

    package init(logger: Logger) { self.logger = logger }

    /// - Parameter failure: says what does not work, such as "cannot report volumes".
    /// - Returns: whether it succeeded.
    @discardableResult
    package func run(_ failure: String, _ body: () async throws -> Void) async -> Bool {
        do {
            try await body()
            failures.withLock { $0[failure] = nil }
            return true
        } catch {
            // A daemon that stops reports no problem.
            guard !Task.isCancelled else { return false }
            let reason = Cause(of: error).message
            if failures.withLock({ $0.updateValue(reason, forKey: failure) }) != reason {
                logger.warning("\(failure)", metadata: ["reason": "\(reason)"])
            }
            return false
        }
    }

    /// Nothing is left to be done: another node did it, for instance.
    package func clear(_ failure: String) { failures.withLock { $0[failure] = nil } }

    /// In words, one for each failure.
    package var problems: [String] {
        failures.withLock { $0.sorted { $0.key < $1.key }.map { "\($0.key): \($0.value)" } }
    }
}
