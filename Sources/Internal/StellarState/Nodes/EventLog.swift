import StellarLogs
import Synchronization

/// This node's log of app events, shown by `sctl events`.
///
/// Each event is one line that starts with the app or replica: `shop.web.0 is unhealthy`.
package final class EventLog: Sendable {
    /// The size of each log file, enough for about ten thousand events.
    private static let maximumBytes = 1 << 20
    private static let maximumFiles = 3

    private let write: @Sendable (String) -> Void

    /// Creates a log that passes each event to `write` as one line of text.
    package init(_ write: @escaping @Sendable (String) -> Void) {
        self.write = write
    }

    /// Writes the events to a rotating log file at this path.
    package convenience init(_ path: String) {
        let file = Mutex(LogFile(path, maximumBytes: Self.maximumBytes, maximumFiles: Self.maximumFiles))
        self.init { line in
            let header = LogRecord.header(LogTime.bytes(WallClock.nanoseconds()), .stdout, isEnd: true)
            file.withLock { $0.append(header + Array("\(line)\n".utf8)) }
        }
    }

    package func add(_ subject: String, _ text: String) {
        write("\(subject) " + text.split(whereSeparator: \.isNewline).joined(separator: " / "))
    }
}
