import Glibc
package import Logging
import StellarCore
import StellarState

/// A log handler that writes one line per message to standard error.
///
///     2026-11-22T16:40:07+01:00 info stellar.reconcile process ended slot=demo.web.0 reason="it ended with status 1"
///
/// In JSON format, each line is an object with `time`, `level`, `part`, `message` and one member per metadata value.
package struct StandardErrorLog: LogHandler {
    /// Messages below this level are dropped.
    package var logLevel: Logger.Level
    /// Metadata that is added to every message.
    package var metadata: Logger.Metadata = [:]
    private let label: String

    private let isJSON: Bool

    /// Creates a handler with the configured log level and format.
    package init(label: String, _ configuration: DaemonConfiguration) {
        self.label = label
        logLevel = configuration.debug ? .debug : Logger.Level(rawValue: configuration.logLevel.rawValue) ?? .info
        isJSON = configuration.logFormat == .json
    }

    /// Prints a fatal error to standard error, with `stellar: ` before each line.
    package static func fatal(_ message: String) {
        for line in message.split(separator: "\n") {
            let bytes = Array("stellar: \(line)\n".utf8)
            _ = write(STDERR_FILENO, bytes, bytes.count)
        }
    }

    /// Accesses a metadata value that is added to every message.
    package subscript(metadataKey key: String) -> Logger.Metadata.Value? {
        get { metadata[key] }
        set { metadata[key] = newValue }
    }

    /// Writes a message.
    package func log(event: LogEvent) {
        let all = metadata.merging(event.metadata ?? [:]) { _, new in new }.sorted { $0.key < $1.key }
        let time = WallClock.rfc3339(WallClock.now())
        var line: String
        if isJSON {
            var members = ObjectBuilder()
            members.add("time", .string(time))
            members.add("level", .string("\(event.level)"))
            members.add("part", .string(label))
            members.add("message", .string("\(event.message)"))
            for (key, value) in all { members.add(key, .string("\(value)")) }
            line = members.node.text(indented: false)
        } else {
            line = "\(time) \(event.level) \(label) \(event.message)"
            for (key, value) in all { line += " \(key)=\(Self.quoted("\(value)"))" }
            // Untrusted clients control parts of the line, so replace characters that could affect a terminal.
            let controls: [Unicode.GeneralCategory] = [.control, .lineSeparator, .paragraphSeparator]
            line = String(
                String.UnicodeScalarView(
                    line.unicodeScalars.map { controls.contains($0.properties.generalCategory) ? " " : $0 }
                )
            )
        }
        let bytes = Array("\(line)\n".utf8)
        // A single write keeps lines from different threads intact. Write errors are ignored.
        _ = write(STDERR_FILENO, bytes, bytes.count)
    }

    private static func quoted(_ text: String) -> String {
        let isPlain =
            !text.isEmpty
            && !text.unicodeScalars.contains { $0 <= " " || $0 == "\"" || $0 == "=" || $0.properties.isWhitespace }
        return isPlain ? text : "\"" + text.unicodeScalars.map { $0 == "\"" ? "\\\"" : String($0) }.joined() + "\""
    }
}
