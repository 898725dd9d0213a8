import StellarClient
import StellarCore
import Synchronization

/// Displays progress on stderr, leaving stdout for results. On a terminal it redraws in place; otherwise it prints
/// plain lines.
final class ProgressReporter: Sendable {
    /// The values of `--progress`.
    enum Mode: String, CaseIterable {
        case auto
        case plain
        case none
        /// Like ``auto``, but a command that goes well shows only its outcome for each service.
        case brief

        var brief: Self { self == .auto ? .brief : self }
    }

    /// How long a brief log stays silent about a command that has not finished.
    private static let briefPatience = Duration.seconds(30)

    /// The time between redraws. Faster updates would not be visible and would slow the terminal down.
    private static let interval = Duration.milliseconds(80)

    private struct State {
        var model = ProgressModel()
        var painter = TerminalPainter()
        /// Lines to print above the next frame.
        var pendingText: [String] = []
        /// The plain lines that a brief log has held back, in case the command fails.
        var heldLines: [String] = []
        var dirty = false
        /// The whole seconds that had elapsed, and that were left of the watch, in the last frame.
        var drawnSeconds: [Int64] = []
    }

    private enum Form {
        case terminal
        case plain
        case briefLog
        case none
    }

    private let console: Console
    private let isBrief: Bool
    private let form: Form
    private let start = ContinuousClock.now
    private let state = Mutex(State())

    init(console: Console, mode: Mode) {
        self.console = console
        isBrief = mode == .brief
        form =
            switch mode {
            case .none: .none
            case .plain: .plain
            case .auto: console.terminalSize() == nil ? .plain : .terminal
            case .brief: console.terminalSize() == nil ? .briefLog : .terminal
            }
    }

    /// The progress reported so far.
    var model: ProgressModel { state.withLock { $0.model } }

    /// Records a step of a deploy. The news that it is live gets one line, and starts the countdown.
    func report(_ event: DeployEvent) {
        guard case .status(let status) = event, let live = status.live else { return report(ProgressEvent(event)) }
        let now: ContinuousClock.Instant = .now
        let earlier: Duration? = state.withLock {
            exchange(&$0.model.watchEnd, with: now - start + live.remainingWatch)
        }
        guard earlier == nil else { return }
        let app: String = (Selection(status.service)?.app ?? status.service).singleLine
        let elapsed: Duration = now - console.start
        let news: String = form == .terminal ? live.summary(after: elapsed) : live.line(after: elapsed)
        report(ProgressEvent(message: "\(app) is \(news)"))
    }

    /// Records an event. Its log lines are printed in every mode.
    func report(_ event: ProgressEvent) {
        var event = event
        event.message = console.remedies.render(event.message)
        let lines = state.withLock { state in
            state.dirty = true
            if form == .terminal { state.pendingText += event.logLines + event.notes }
            return state.model.apply(event, at: .now - start)
        }
        switch form {
        case .terminal: break
        case .plain: write(lines)
        case .none: write(event.logLines)
        case .briefLog:
            write(
                state.withLock { state in
                    guard !state.model.hasFailed else { return exchange(&state.heldLines, with: []) + lines }
                    if state.heldLines.count < ProgressModel.limit {
                        state.heldLines += lines.dropLast(event.logLines.count + event.notes.count)
                    }
                    return event.logLines + event.notes
                }
            )
        }
    }

    private func write(_ lines: [String]) {
        for line in lines { console.writeError(line + "\n") }
    }

    private func logBriefly<Result: Sendable>(
        during work: @escaping @Sendable () async throws -> Result
    ) async throws -> Result {
        let reminder = Task {
            while (try? await Task.sleep(for: Self.briefPatience)) != nil {
                write(model.rows.filter { $0.condition == .busy }.map(\.line))
            }
        }
        defer { reminder.cancel() }
        do {
            let result = try await work()
            write(model.outcomes)
            return result
        } catch {
            write(state.withLock { exchange(&$0.heldLines, with: []) })
            throw error
        }
    }

    /// Runs `work` and keeps the display up to date until it finishes.
    ///
    /// - Parameter farewell: The lines to print if sctl is interrupted.
    func run<Result: Sendable>(
        farewell: [String] = [],
        _ work: @escaping @Sendable () async throws -> Result
    ) async throws -> Result {
        Interruption.watch(hidesCursor: form == .terminal, farewell: farewell)
        defer { Interruption.unwatch() }
        guard form == .terminal else {
            return form == .briefLog ? try await logBriefly(during: work) : try await work()
        }
        console.writeError(TerminalPainter.hideCursor)
        defer { console.writeError(TerminalPainter.showCursor) }
        do {
            let result = try await redrawing(during: work)
            drawFinal(failure: nil)
            return result
        } catch {
            let failure =
                switch (error as? DeployError)?.outcome {
                case .rolledBack: "Rolled back"
                case .stopped: "Stopped"
                case .superseded: "Superseded"
                case .failed: "Failed"
                case .waitingForNode, nil: "Not finished"
                }
            drawFinal(failure: failure)
            throw error
        }
    }

    private func redrawing<Result: Sendable>(
        during work: @escaping @Sendable () async throws -> Result
    ) async throws -> Result {
        try await withThrowingTaskGroup(of: Result?.self) { group in
            group.addTask { try await work() }
            group.addTask {
                while !Task.isCancelled {
                    self.draw()
                    try? await Task.sleep(for: Self.interval)
                }
                return nil
            }
            defer { group.cancelAll() }
            while let result = try await group.next() {
                if let result { return result }
            }
            throw CancellationError()
        }
    }

    private func draw() {
        guard let size = console.terminalSize() else { return }
        let text: String? = state.withLock { state in
            let elapsed = ContinuousClock.now - start
            let seconds: [Int64] = [elapsed, (state.model.watchEnd ?? elapsed) - elapsed].map(\.components.seconds)
            guard state.dirty || state.drawnSeconds != seconds else { return nil }
            state.drawnSeconds = seconds
            state.dirty = false
            defer { state.pendingText = [] }
            return state.painter.paint(
                ProgressFrame.lines(state.model, size: size, elapsed: elapsed),
                below: state.pendingText
            )
        }
        if let text { console.writeError(text) }
    }

    private func drawFinal(failure: String?) {
        guard let columns = console.terminalSize()?.columns else { return }
        let text = state.withLock { state in
            let lines =
                isBrief && failure == nil && !state.model.hasFailed
                ? state.model.outcomes
                : ProgressFrame.finalLines(state.model, columns: columns, elapsed: .now - start, failure: failure)
            return state.painter.paint([], below: state.pendingText + lines)
        }
        console.writeError(text)
    }

    /// With `--progress none`, lists the replicas that are still waiting. The other modes have already shown them.
    func printWaiting() {
        guard form == .none else { return }
        for row in model.waiting { console.note("\(row.name): \(row.message)") }
    }
}
