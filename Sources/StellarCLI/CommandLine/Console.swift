import StellarAPI
import StellarPlatform

/// Where a command writes to and reads from. Tests put their own in its place.
struct Console: Sendable {
    /// The console of the running command.
    @TaskLocal static var current = Console.standard

    /// Writes to stdout.
    var writeOut: @Sendable (String) -> Void
    /// Writes to stderr.
    var writeError: @Sendable (String) -> Void
    /// Reads stdin to its end, at most so many bytes and one more.
    var readIn: @Sendable (_ limit: Int) throws -> [UInt8]
    /// The size of the terminal behind stderr; nil where there is none.
    var terminalSize: @Sendable () -> TerminalSize?

    /// The process's own.
    static let standard: Console = Console(
        writeOut: { writeResult(Array($0.utf8)) },
        // There is no reader left.
        writeError: { _ = try? FileBytes.write(Array($0.utf8), to: STDERR_FILENO) },
        readIn: { try FileBytes.readAll(STDIN_FILENO, limit: $0) },
        terminalSize: { TerminalSize.of(STDERR_FILENO) },
        writeBytes: { bytes in
            // A stream ends with its reader.
            if !writeResult(bytes) { exit(SctlExit.ok.rawValue) }
        }
    )

    /// - Returns: whether there is still a reader.
    @discardableResult
    private static func writeResult(_ bytes: [UInt8]) -> Bool {
        do {
            return try FileBytes.write(bytes, to: STDOUT_FILENO)
        } catch {
            let message = "the result cannot be written: \(error)"
            let line = LogLine.fatal(message, terminal: TerminalSize.of(STDERR_FILENO) != nil)
            _ = try? FileBytes.write(Array((line + "\n").utf8), to: STDERR_FILENO)
            exit(SctlExit.failure.rawValue)
        }
    }

    /// Writes bytes to stdout, of which some may be no text; nil writes them as text.
    var writeBytes: (@Sendable ([UInt8]) -> Void)?

    /// Asks a yes-or-no question on stderr and reads the answer from stdin. Anything but yes is no.
    func confirm(_ question: String) -> Bool {
        writeError("\(question) [y/N] ")
        return ["y", "yes"].contains(readLine()?.lowercased().filter { !$0.isWhitespace } ?? "")
    }

    /// Whether a user can see a question and answer it.
    var isInteractive: Bool { isatty(STDIN_FILENO) == 1 && terminalSize() != nil }

    /// Writes a record, which is JSON, in another form (`--output yaml`); nil leaves it as it is.
    var recordText: (@Sendable (String) -> String)?

    /// Records of a stream in JSON, one on each line.
    func writeRecords(_ lines: [UInt8]) {
        guard let recordText else { return write(lines) }
        for line in lines.split(separator: UInt8(ascii: "\n")) {
            write(Array(recordText(String(decoding: line, as: UTF8.self)).utf8))
        }
    }

    /// A part of the result, as it is.
    func write(_ bytes: [UInt8]) {
        guard !bytes.isEmpty else { return }
        if let writeBytes { writeBytes(bytes) } else { writeOut(String(decoding: bytes, as: UTF8.self)) }
    }

    /// One line of the result.
    func print(_ line: String) { writeOut(line + "\n") }

    /// One line beside it.
    func note(_ line: String) { writeError(line + "\n") }

    func fatal(_ message: String) { note(LogLine.fatal(message, terminal: terminalSize() != nil)) }
}

/// In characters.
struct TerminalSize: Sendable, Equatable {
    var columns: Int
    var rows: Int

    /// - Returns: nil where the descriptor is no terminal that can be drawn on.
    static func of(_ descriptor: Int32) -> TerminalSize? {
        guard isatty(descriptor) == 1 else { return nil }
        // An editor's shell window, for one.
        guard getenv("TERM").map({ String(cString: $0) != "dumb" }) ?? false else { return nil }
        var size = winsize()
        // A terminal that does not report its size is treated as a VT100.
        guard ioctl(descriptor, UInt(TIOCGWINSZ), &size) == 0, size.ws_col > 0, size.ws_row > 0 else {
            return TerminalSize(columns: 80, rows: 24)
        }
        return TerminalSize(columns: Int(size.ws_col), rows: Int(size.ws_row))
    }
}
