import StellarPlatform
import Synchronization

/// Passes Ctrl-C and SIGTERM on to a command in a container, so that it can end in order. A second signal, or the end of
/// a grace period, ends `sctl`, and the command with it.
enum SignalRelay {
    private static let signals = [SIGINT, SIGTERM]
    private static let received = Atomic<Int32>(0)
    /// A handler cannot resume a task (signal-safety(7)).
    private static let period = Duration.milliseconds(50)
    private static let hintDelay = Duration.seconds(2)
    private static let grace = Duration.seconds(10)

    /// Takes the signals until ``end()``.
    static func run(_ console: Console, send: @escaping @Sendable (Int32) async throws -> Void) async throws {
        received.store(0, ordering: .relaxed)
        for number in signals {
            let before = signal(number) { number in
                if SignalRelay.received.exchange(number, ordering: .relaxed) != 0 { _exit(128 + number) }
            }
            // A script ignores Ctrl-C for what it starts in the background. Only the default action is nil.
            if before != nil { signal(number, before) }
        }
        while received.load(ordering: .relaxed) == 0 { try await Task.sleep(for: period) }
        let number = received.load(ordering: .relaxed)
        // It may wait behind unread input.
        async let _: Void = send(number)
        try await Task.sleep(for: hintDelay)
        console.note("the command goes on; press Ctrl-C again to kill it now")
        try await Task.sleep(for: grace - hintDelay)
        _exit(128 + number)
    }

    /// Signals end `sctl` again.
    static func end() {
        for number in signals { signal(number, SIG_DFL) }
    }
}
