import StellarAPI
import Synchronization

/// The certificates of nodes that were accepted since the store last changed.
///
/// One command can call each node, and to check the caller's certificate takes as long as the encryption. For a node, the result
/// depends on the store alone, so a revocation still counts from the next call on.
final class AcceptedNodes: Sendable {
    private struct State {
        var revision = 0
        var fingerprints: Set<String> = []
    }

    /// Two for each node of a large cluster. Beyond it, certificates are checked for each call.
    static let capacity = 1024

    private let revision: @Sendable () -> Int
    private let state = Mutex(State())

    /// - Parameter revision: grows with each change of the store.
    init(revision: @escaping @Sendable () -> Int) { self.revision = revision }

    /// The role of the certificate with this fingerprint; nil if it has none.
    ///
    /// - Parameter check: finds it out, unless the certificate is known.
    func role(of fingerprint: String, check: () -> AccessRole?) -> AccessRole? {
        // Before the check, whose result is out of date if the store changes meanwhile.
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
