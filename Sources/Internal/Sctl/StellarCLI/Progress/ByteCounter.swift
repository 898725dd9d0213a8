import StellarCore
import Synchronization

/// Shows how much of a transfer has been sent: in place on a terminal, and otherwise as a line every few seconds.
final class ByteCounter: Sendable {
    private let console: Console
    private let mode: ProgressReporter.Mode
    private let isLive: Bool
    private let printsTotals: Bool
    private let state = Mutex((title: "", sent: UInt64(0), due: ContinuousClock.now))

    init(console: Console, mode: ProgressReporter.Mode, printsTotals: Bool = true) {
        self.printsTotals = printsTotals
        self.console = console
        self.mode = mode
        isLive = mode == .auto && console.terminalSize() != nil
    }

    func show(_ title: String, _ sent: UInt64, of total: UInt64? = nil) {
        guard mode != .none else { return }
        if state.withLock({ $0.title != title }) { finish() }
        state.withLock { state in
            let interval = Duration.milliseconds(isLive ? 100 : 3000)
            if state.title != title { (state.title, state.due) = (title, .now + interval) }
            state.sent = sent
            guard state.due <= .now else { return }
            state.due = .now + interval
            let rest = total.flatMap { $0 > sent ? " of \(HumanSize.format($0))" : nil }
            let line = "\(title): \(HumanSize.format(sent))\(rest ?? "")"
            console.writeError(isLive ? "\r\u{1B}[K" + line.singleLine : line.singleLine + "\n")
        }
    }

    /// Prints the final count of the current transfer. With the total, a finished delta would look stalled.
    func finish() {
        state.withLock { state in
            let line = "\(state.title): \(HumanSize.format(state.sent))"
            if !state.title.isEmpty {
                console.writeError((isLive ? "\r\u{1B}[K" : "") + (printsTotals ? line.singleLine + "\n" : ""))
            }
            state.title = ""
        }
    }
}
