import StellarAPI
import StellarPlatform

/// A command's standard input, output and error. Tests substitute their own.
struct Console: Sendable {
    /// The console of the running command.
    @TaskLocal static var current = Console.standard

    /// When the command began.
    let start: ContinuousClock.Instant = .now

    /// Writes to stdout.
    var writeOut: @Sendable (String) -> Void
    /// Writes to stderr.
    var writeError: @Sendable (String) -> Void
    /// Reads stdin to its end, but at most `limit + 1` bytes, so that oversized input can be detected.
    var readIn: @Sendable (_ limit: Int) throws -> [UInt8]
    /// Returns the terminal's size, or nil if stderr is not a terminal.
    var terminalSize: @Sendable () -> TerminalSize?

    /// The console that uses the process's real standard streams.
    static let standard: Console = Console(
        writeOut: { writeResult(Array($0.utf8)) },
        // Ignore errors, because there is nowhere left to report them.
        writeError: { _ = try? FileBytes.write(Array($0.utf8), to: STDERR_FILENO) },
        readIn: { try FileBytes.readAll(STDIN_FILENO, limit: $0) },
        terminalSize: { TerminalSize.of(STDERR_FILENO) },
        writeBytes: { bytes in
            // Stop streaming once the reader has closed the pipe.
            if !writeResult(bytes) { exit(SctlExit.ok.rawValue) }
        },
        isInputTerminal: isatty(STDIN_FILENO) == 1,
        isInteractive: isatty(STDIN_FILENO) == 1 && isatty(STDERR_FILENO) == 1
    )

    /// Writes to stdout. Returns false if the reader has closed the pipe, and exits on any other error.
    @discardableResult
    private static func writeResult(_ bytes: [UInt8]) -> Bool {
        do {
            return try FileBytes.write(bytes, to: STDOUT_FILENO)
        } catch {
            let line = Failure("cannot write to stdout: \(error)").text
            _ = try? FileBytes.write(Array((line + "\n").utf8), to: STDERR_FILENO)
            exit(SctlExit.failure.rawValue)
        }
    }

    /// Writes raw bytes to stdout. If nil, ``write(_:)`` decodes them as UTF-8 and calls ``writeOut``.
    var writeBytes: (@Sendable ([UInt8]) -> Void)?

    /// Whether stdin is a terminal.
    var isInputTerminal = false

    /// Asks a yes-or-no question on stderr and reads the answer from stdin. Anything but yes is no.
    func confirm(_ question: String) -> Bool { ["y", "yes"].contains(ask("\(question) [y/N]")) }

    /// Asks a question on stderr, and returns the answer in lower case and without white space.
    func ask(_ question: String) -> String {
        (writeImportant ?? writeError)("\(remedies.render(question).withoutControls) ")
        return readLine()?.lowercased().filter { !$0.isWhitespace } ?? ""
    }

    /// Writes the questions and warnings that `--quiet` must not hide. If nil, they go to ``writeError``.
    var writeImportant: (@Sendable (String) -> Void)?

    /// Whether a user can see a question and answer it. A dumb terminal is enough for that.
    var isInteractive = false

    /// Converts a JSON record to the format chosen with `--output`, such as YAML. If nil, records stay JSON.
    var recordText: (@Sendable (String) -> String)?

    /// Writes lines to stdout. If the output format is derived from JSON, each line must be a JSON record.
    func writeRecords(_ lines: [UInt8]) {
        guard let recordText else { return write(lines) }
        for line in lines.split(separator: UInt8(ascii: "\n")) {
            write(Array(recordText(String(decoding: line, as: UTF8.self)).utf8))
        }
    }

    /// Writes bytes to stdout unchanged.
    func write(_ bytes: [UInt8]) {
        guard !bytes.isEmpty else { return }
        if let writeBytes { writeBytes(bytes) } else { writeOut(String(decoding: bytes, as: UTF8.self)) }
    }

    /// Writes a line of data to stdout.
    func print(_ line: String) { writeOut(line + "\n") }

    /// Renders the remedies in messages. Data, such as JSON or a container's output, does not go through it.
    var remedies = RemedyRenderer()

    /// Runs code that prints users' data, such as DNS records, so that none of it is taken for a remedy.
    static func verbatim<Result>(_ body: () throws -> Result) rethrows -> Result {
        var console: Console = current
        console.remedies.isVerbatim = true
        return try $current.withValue(console, operation: body)
    }

    /// Writes human-readable text to stdout.
    func show(_ text: String) { writeOut(remedies.render(text).withoutControls) }

    /// Writes a message to stderr.
    func note(_ line: String) { writeError(remedies.render(line).withoutControls + "\n") }

    /// Prints a warning to stderr, even with `--quiet`.
    func warn(_ text: String) {
        (writeImportant ?? writeError)("warning: \(remedies.render(text).singleLine)\n")
    }
}

/// The size of a terminal, in characters.
struct TerminalSize: Sendable, Equatable {
    var columns: Int
    var rows: Int

    /// Returns the size of the terminal at `descriptor`, or nil if it is not a terminal that supports cursor movement.
    static func of(_ descriptor: Int32) -> TerminalSize? {
        guard isatty(descriptor) == 1 else { return nil }
        // Dumb terminals, such as an editor's shell window, cannot handle escape sequences.
        guard getenv("TERM").map({ String(cString: $0) != "dumb" }) ?? false else { return nil }
        var size = winsize()
        // A terminal that does not report its size is treated as a VT100.
        guard ioctl(descriptor, UInt(TIOCGWINSZ), &size) == 0, size.ws_col > 0, size.ws_row > 0 else {
            return TerminalSize(columns: 80, rows: 24)
        }
        return TerminalSize(columns: Int(size.ws_col), rows: Int(size.ws_row))
    }
}
