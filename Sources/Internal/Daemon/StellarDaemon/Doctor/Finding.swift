/// The result of one host check.
package struct Finding: Sendable, Hashable {
    /// The severity of a finding.
    package enum Grade: String, Sendable {
        /// The check passed.
        case ok
        /// Information about something that was not checked.
        case note
        /// The node works, but something is missing or may fail later.
        case warning
        /// Containers or the daemon cannot work.
        case problem
    }

    /// The severity.
    package var grade: Grade
    /// A one-line description.
    package var text: String
    /// The suggested fix; empty if there is none.
    package var remedy: String

    /// The text and the fix on one line.
    package var summary: String { remedy.isEmpty ? text : "\(text). To fix it: \(remedy)" }

    /// The finding without what may differ between two runs of its check.
    var withoutDetail: Finding { Finding(grade: grade, text: String(text.prefix { $0 != ":" }), remedy: remedy) }

    static func ok(_ text: String) -> Finding { Finding(grade: .ok, text: text, remedy: "") }

    static func note(_ text: String) -> Finding { Finding(grade: .note, text: text, remedy: "") }

    static func warning(_ text: String, _ remedy: String) -> Finding {
        Finding(grade: .warning, text: text, remedy: remedy)
    }

    static func problem(_ text: String, _ remedy: String) -> Finding {
        Finding(grade: .problem, text: text, remedy: remedy)
    }
}
