import StellarLogs
import Synchronization

/// What happens to the apps of this node, for people: `sctl events`.
///
/// Each event is a line of a log, which has a limit, after the app or replica that it is about: `shop.web.0 is unhealthy`.
package final class EventLog: Sendable {
    /// Some ten thousand events in each of the files.
    private static let maximumBytes = 1 << 20
    private static let maximumFiles = 3

    private let write: @Sendable (String) -> Void

    /// - Parameter write: gets each event as a line.
    package init(_ write: @escaping @Sendable (String) -> Void) {
        self.write = write
    }

    /// Keeps the events in a log at this path.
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
