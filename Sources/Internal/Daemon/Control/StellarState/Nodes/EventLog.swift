package import StellarCore
import StellarLogs
import Synchronization

/// This node's log of app events, shown by `sctl events`.
///
/// Each event is one line that starts with the app or replica: `shop.web.0 is unhealthy`. Its type and its
/// `NAME=VALUE` fields follow, each after an ASCII unit separator.
package final class EventLog: Sendable {
    /// The size of each log file, enough for about ten thousand events.
    private static let maximumBytes = 1 << 20
    private static let maximumFiles = 3
    private static let separator: UInt8 = 0x1F
    /// The limit for the text and for each field, so that an event fits into one log record.
    private static let maximumPartBytes = 4000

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

    package func add(_ type: EventType, of subject: String, _ text: String, fields: KeyValuePairs<String, String> = [:])
    {
        let parts = ["\(subject) \(text)", type.rawValue] + fields.filter { !$1.isEmpty }.map { "\($0)=\($1)" }
        // A container chooses some of the text, and must not be able to forge a type or field.
        let bytes = parts.map {
            $0.split(whereSeparator: \.isNewline).joined(separator: " / ").utf8.filter { $0 != Self.separator }.prefix(
                Self.maximumPartBytes
            )
        }
        write(String(decoding: Array(bytes.joined(separator: [Self.separator])), as: UTF8.self))
    }

    /// Splits a log line into the event's text, type and fields.
    package static func parse(
        _ line: ArraySlice<UInt8>
    ) -> (text: ArraySlice<UInt8>, type: String, fields: [String: String]) {
        let parts = line.split(separator: separator, omittingEmptySubsequences: false)
        var fields: [String: String] = [:]
        for part in parts.dropFirst(2) {
            let name = part.prefix { $0 != UInt8(ascii: "=") }
            fields[String(decoding: name, as: UTF8.self)] = String(
                decoding: part.dropFirst(name.count + 1),
                as: UTF8.self
            )
        }
        return (parts[0], String(decoding: parts.dropFirst().first ?? [], as: UTF8.self), fields)
    }
}
