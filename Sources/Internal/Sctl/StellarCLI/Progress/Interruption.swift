import StellarCore
import StellarPlatform
import Synchronization

/// Handles SIGINT, SIGTERM and SIGHUP during a long-running command.
///
/// The handler restores the cursor, tells the user if the work continues on the daemon, and exits with 128 plus the
/// signal number, as shells do.
enum Interruption {
    private static let signals = [SIGINT, SIGTERM, SIGHUP]
    private static let isPending = Atomic(false)
    private static let isCancelling = Atomic(false)
    private static let hidesCursor = Atomic(false)
    /// The address of the C string that the handler prints. It is never freed, because a handler may be reading it.
    private static let farewell = Atomic<UInt>(0)

    /// Installs the signal handlers.
    ///
    /// - Parameters:
    ///   - hidesCursor: Whether the progress display has hidden the cursor.
    ///   - farewell: The lines that say what becomes of the work.
    static func watch(hidesCursor: Bool, farewell: [String]) {
        // This also initializes the lazy statics, which would not be safe in a signal handler.
        self.hidesCursor.store(hidesCursor, ordering: .relaxed)
        prepare(farewell: farewell.map { $0 + "\n" }.joined())
        for number in signals {
            signal(number) { number in
                // Only async-signal-safe functions may be called here; see signal-safety(7).
                if Interruption.hidesCursor.load(ordering: .relaxed) { Interruption.write("\u{1B}[?25h\r\n") }
                Interruption.writeFarewell()
                _exit(128 + number)
            }
        }
    }

    /// Makes the signals only take effect at the next ``check()``, so that the command can undo its work.
    static func postpone() {
        _ = isPending.load(ordering: .relaxed)
        for number in signals { signal(number) { _ in Interruption.isPending.store(true, ordering: .relaxed) } }
    }

    /// Makes Ctrl-C say what becomes of a restore.
    static func explainDuringRestore() {
        prepare(
            farewell:
                "\ninterrupted; if the download had finished, the restore continues (see: \(Remedy("ls")))\n"
        )
        signal(SIGINT) { number in
            Interruption.writeFarewell()
            _exit(128 + number)
        }
    }

    /// Runs `work`, and cancels it at a signal that is not already handled or ignored.
    ///
    /// If the work has not ended two seconds later, as while it waits for an answer, sctl exits anyway.
    static func cancelling<Result: Sendable>(
        _ work: @escaping @Sendable () async throws -> Result
    ) async throws -> Result {
        _ = isCancelling.load(ordering: .relaxed)
        signal(SIGALRM) { _ in _exit(SctlExit.interrupted.rawValue) }
        let previous = signals.map { number in
            let previous = signal(number) { _ in
                if !Interruption.isCancelling.exchange(true, ordering: .relaxed) { alarm(2) }
            }
            // SIG_DFL is nil.
            if previous != nil { signal(number, previous) }
            return previous
        }
        let task = Task { try await work() }
        let watcher = Task {
            while !isCancelling.load(ordering: .relaxed) { try await Task.sleep(for: .milliseconds(50)) }
            task.cancel()
        }
        let result = await task.result
        watcher.cancel()
        for (number, handler) in zip(signals, previous) { signal(number, handler) }
        guard isCancelling.exchange(false, ordering: .relaxed) else { return try result.get() }
        alarm(0)
        throw Failure("interrupted; run the command again to resume", status: .interrupted)
    }

    static func check() throws {
        if isPending.exchange(false, ordering: .relaxed) { throw Failure("interrupted", status: .interrupted) }
    }

    static func unwatch() {
        for number in signals { signal(number, SIG_DFL) }
    }

    private static func prepare(farewell text: String) {
        farewell.store(UInt(bitPattern: strdup(Console.current.remedies.render(text))), ordering: .releasing)
    }

    private static func writeFarewell() {
        guard let text = UnsafePointer<CChar>(bitPattern: farewell.load(ordering: .acquiring)) else { return }
        _ = StellarPlatform.write(STDERR_FILENO, text, strlen(text))
    }

    private static func write(_ text: StaticString) {
        _ = StellarPlatform.write(STDERR_FILENO, text.utf8Start, text.utf8CodeUnitCount)
    }
}
