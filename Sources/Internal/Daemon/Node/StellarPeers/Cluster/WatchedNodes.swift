import Synchronization

/// Tracks the nodes that ``PeerWatcher`` should watch, and the nodes that it is watching.
final class WatchedNodes: Sendable {
    private struct State {
        var wanted: [String: String] = [:]
        var open: Set<String> = []
    }

    private let state = Mutex(State())

    /// - Parameter wanted: The addresses of the nodes to watch, keyed by name.
    /// - Returns: The nodes that are not being watched yet.
    func watch(_ wanted: [String: String]) -> [String: String] {
        state.withLock { state in
            state.wanted = wanted
            let new = wanted.filter { !state.open.contains($0.key) }
            state.open.formUnion(new.keys)
            return new
        }
    }

    func isWanted(_ name: String, at address: String) -> Bool { state.withLock { $0.wanted[name] == address } }

    func end(_ name: String) { state.withLock { _ = $0.open.remove(name) } }
}
