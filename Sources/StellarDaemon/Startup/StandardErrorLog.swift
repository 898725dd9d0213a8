import Glibc
package import Logging
import StellarCore
import StellarState

/// The daemon's log: one line per message on standard error.
///
///     2026-11-22T16:40:07+01:00 info stellar.reconcile process ended slot=demo.web.0 reason="it ended with status 1"
///
/// or, as JSON, an object with `time`, `level`, `part`, `message` and a member for each value.
package struct StandardErrorLog: LogHandler {
    /// Messages below this are dropped.
    package var logLevel: Logger.Level
    /// Written with every message.
    package var metadata: Logger.Metadata = [:]
    private let label: String

    private let isJSON: Bool

    /// A handler for the logger of this label, as the configuration says.
    package init(label: String, _ configuration: DaemonConfiguration) {
        self.label = label
        logLevel = configuration.debug ? .debug : Logger.Level(rawValue: configuration.logLevel.rawValue) ?? .info
        isJSON = configuration.logFormat == .json
    }

    /// Says why the program ends, one line per problem.
    package static func fatal(_ message: String) {
        for line in message.split(separator: "\n") {
            let bytes = Array("stellar: \(line)\n".utf8)
            _ = write(STDERR_FILENO, bytes, bytes.count)
        }
    }

    /// A value that every message carries.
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
            // Strangers choose parts of it, and people read it on terminals.
            let controls: [Unicode.GeneralCategory] = [.control, .lineSeparator, .paragraphSeparator]
            line = String(
                String.UnicodeScalarView(
                    line.unicodeScalars.map { controls.contains($0.properties.generalCategory) ? " " : $0 }
                )
            )
        }
        let bytes = Array("\(line)\n".utf8)
        // One write per line keeps lines of several threads whole; what cannot be written is lost, as logs are.
        _ = write(STDERR_FILENO, bytes, bytes.count)
    }

    private static func quoted(_ text: String) -> String {
        let isPlain =
            !text.isEmpty
            && !text.unicodeScalars.contains { $0 <= " " || $0 == "\"" || $0 == "=" || $0.properties.isWhitespace }
        return isPlain ? text : "\"" + text.unicodeScalars.map { $0 == "\"" ? "\\\"" : String($0) }.joined() + "\""
    }
}
