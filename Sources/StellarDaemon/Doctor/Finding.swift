/// One thing that was examined, and what is wrong with it.
package struct Finding: Sendable, Hashable {
    /// How bad it is.
    package enum Grade: String, Sendable {
        /// It is as it should be.
        case ok
        /// Information about something that was not checked.
        case note
        /// The node works, and something is missing or may go wrong.
        case warning
        /// Containers, or the daemon, do not work.
        case problem
    }

    /// How bad it is.
    package var grade: Grade
    /// What was found, in one line.
    package var text: String
    /// What to do about it; empty where nothing is wrong.
    package var remedy: String

    static func ok(_ text: String) -> Finding { Finding(grade: .ok, text: text, remedy: "") }

    static func note(_ text: String) -> Finding { Finding(grade: .note, text: text, remedy: "") }

    static func warning(_ text: String, _ remedy: String) -> Finding {
        Finding(grade: .warning, text: text, remedy: remedy)
    }

    static func problem(_ text: String, _ remedy: String) -> Finding {
        Finding(grade: .problem, text: text, remedy: remedy)
    }
}
