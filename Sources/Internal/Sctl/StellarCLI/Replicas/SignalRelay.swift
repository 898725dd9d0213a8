import StellarPlatform
import Synchronization

/// Forwards SIGINT and SIGTERM to a command in a container, so that it can shut down cleanly.
///
/// After a second signal or a grace period, `sctl` exits, which also kills the command.
enum SignalRelay {
    private static let signals = [SIGINT, SIGTERM]
    private static let received = Atomic<Int32>(0)
    /// How often to poll for a signal. A signal handler cannot safely resume a task (signal-safety(7)).
    private static let period = Duration.milliseconds(50)
    private static let hintDelay = Duration.seconds(2)
    private static let grace = Duration.seconds(10)

    /// Installs signal handlers, which stay until ``end()``, and forwards the first signal with `send`.
    static func run(_ console: Console, send: @escaping @Sendable (Int32) async throws -> Void) async throws {
        received.store(0, ordering: .relaxed)
        for number in signals {
            let before = signal(number) { number in
                if SignalRelay.received.exchange(number, ordering: .relaxed) != 0 { _exit(128 + number) }
            }
            // Keep any non-default disposition (SIG_DFL is nil). Shell scripts ignore SIGINT in background jobs.
            if before != nil { signal(number, before) }
        }
        while received.load(ordering: .relaxed) == 0 { try await Task.sleep(for: period) }
        let number = received.load(ordering: .relaxed)
        // Send concurrently, because the message can be blocked behind input that the command has not read.
        async let _: Void = send(number)
        try await Task.sleep(for: hintDelay)
        console.note("the command is still running; press Ctrl-C again to kill it now")
        try await Task.sleep(for: grace - hintDelay)
        _exit(128 + number)
    }

    /// Restores the default signal actions.
    static func end() {
        for number in signals { signal(number, SIG_DFL) }
    }
}
