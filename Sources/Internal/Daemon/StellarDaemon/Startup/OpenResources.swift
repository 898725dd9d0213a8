import Synchronization

/// Closes resources in reverse order when the daemon exits, including after a failed start.
final class OpenResources: Sendable {
    private let closing = Mutex<[@Sendable () async -> Void]>([])

    func add(_ close: @escaping @Sendable () async -> Void) {
        closing.withLock { $0.append(close) }
    }

    func close() async {
        for close in closing.withLock({ exchange(&$0, with: []) }).reversed() { await close() }
    }
}
