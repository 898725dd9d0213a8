package import StellarAPI
import Synchronization

/// Caches the node certificates that were accepted since the store last changed.
///
/// A single command can call every node, and checking the caller's certificate costs as much as the encryption. For
/// nodes the result depends only on the store, so a revocation still takes effect on the next call.
package final class AcceptedNodes: Sendable {
    private struct State {
        var revision = 0
        var fingerprints: Set<String> = []
    }

    /// Two entries per node in a large cluster. Certificates that do not fit are checked on every call.
    package static let capacity = 1024

    private let revision: @Sendable () -> Int
    private let state = Mutex(State())

    /// - Parameter revision: Returns a number that increases with every change to the store.
    package init(revision: @escaping @Sendable () -> Int) { self.revision = revision }

    /// Returns the role of the certificate with this fingerprint, or nil if it has none.
    ///
    /// - Parameter check: Determines the role on a cache miss.
    package func role(of fingerprint: String, check: () -> AccessRole?) -> AccessRole? {
        // Read the revision first, so that a store change during the check invalidates the result.
        let now = revision()
        if state.withLock({ $0.revision == now && $0.fingerprints.contains(fingerprint) }) { return .node }
        let role = check()
        guard role == .node else { return role }
        state.withLock { state in
            if state.revision < now { state = State(revision: now) }
            if state.revision == now, state.fingerprints.count < Self.capacity {
                state.fingerprints.insert(fingerprint)
            }
        }
        return role
    }
}
