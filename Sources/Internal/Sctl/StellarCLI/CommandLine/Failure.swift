package import StellarAPI
import StellarClient
package import StellarCompose
import StellarCore

/// A command's error: the messages for stderr and the exit code.
struct Failure: Error, Equatable, JSONMessage {
    /// The error messages. Each is printed on its own line and must make sense alone.
    var messages: [String]
    var status: SctlExit
    /// Lines that follow the errors, such as the state that the command left behind or what to do next.
    var notes: [String] = []
    /// The error's code, or nil if it follows from ``status``.
    private var code: StellarError.Code?
    /// The errors of an invalid file, with their places.
    private var diagnostics: [Diagnostic] = []
    private var missingNodes: [MissingNode] = []
    /// The daemon's own listeners whose ports a refused app publishes.
    private(set) var listeners: Set<ClusterListener> = []

    init(_ message: String, status: SctlExit = .failure, notes: [String] = []) {
        self.init([message], status: status, notes: notes)
    }

    init(_ messages: [String], status: SctlExit, notes: [String] = []) {
        self.messages = messages
        self.status = status
        self.notes = notes
    }

    /// Reports the errors of an invalid file.
    init(_ diagnostics: [Diagnostic], notes: [String] = []) {
        self.init(diagnostics.map(\.description), status: .badAppFile, notes: notes)
        self.diagnostics = diagnostics
    }

    /// Reports an error of a daemon or of the client. By default, its code decides the exit code.
    init(_ error: StellarError, status: SctlExit? = nil) {
        self.init(error.problems.map(\.singleLine), status: status ?? SctlExit(error.code))
        code = error.code
        listeners = error.listeners
        diagnostics = error.invalidFields.map { Diagnostic(.error, $0.path, at: nil, $0.message) }
    }

    /// Converts any error that a command threw.
    init(_ error: any Error, endpoint: StellarEndpoint?) {
        switch error {
        case let failure as Failure: self = failure
        case let error as ComposeError: self.init(error.diagnostics)
        case let error as PartialResultError:
            self.init(error.missingNodes.map(\.description.singleLine), status: .partial)
            code = .unavailable
            missingNodes = error.missingNodes
        case let refusal as DeployRefusal:
            self.init(
                refusal.questions.flatMap(\.details).map(\.singleLine),
                status: .conflict,
                notes: ["Nothing was deployed."] + refusal.questions.advice
            )
        case let error as NodeError:
            let status: SctlExit =
                switch error.kind {
                case .blocked: .conflict
                case .unreachable: .unavailable
                case .unfinished: .notRunning
                }
            self.init(error.problems.map(\.singleLine), status: status, notes: error.advice)
        default: self.init(StellarError(of: error).addingAdvice(for: endpoint))
        }
    }

    /// The text for stderr. Its remedies are not rendered yet.
    var text: String {
        (messages.map { Self.withAdviceOnOwnLines("Error: \($0)".singleLine) } + notes.map(\.singleLine)).joined(
            separator: "\n"
        )
    }

    /// Starts a new line at each sentence that has a remedy or an option, other than the first.
    private static func withAdviceOnOwnLines(_ message: String) -> String {
        let sentences: [String] = message.split(separator: ". ", omittingEmptySubsequences: false).map { String($0) }
        var lines: [String] = []
        var line: String = sentences[0]
        for sentence in sentences.dropFirst() {
            let isAdvice: Bool = !Remedy.all(in: sentence).isEmpty || sentence.contains(" --")
            guard isAdvice, sentence.first?.isUppercase == true else {
                line += ". \(sentence)"
                continue
            }
            // A full stop after a command would be copied with it.
            let hasCommand: Bool = Remedy.all(in: line).contains { line.contains(": \($0)") }
            lines.append(hasCommand ? line : line + ".")
            line = sentence
        }
        return (lines + [line]).joined(separator: "\n")
    }

    /// An error of the HTTP API, with the notes and the exit code.
    var members: KeyValuePairs<String, any JSONValue> {
        let message = messages.joined(separator: "\n")
        return [
            "message": message, "code": Int64((code ?? status.code).rawValue), "notes": notes,
            "exit_code": status.rawValue, "errors": diagnostics.nonEmpty,
            "missing_nodes": missingNodes.map(\.document).nonEmpty,
        ]
    }

    /// This failure with an exit code that the command of `exec` or `run` is unlikely to have, as in `docker run`.
    var besideCommand: Failure {
        var failure = self
        failure.code = code ?? status.code
        if status.rawValue < SctlExit.commandNotRun.rawValue { failure.status = .commandNotRun }
        return failure
    }
}

extension Diagnostic: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        [
            "file": file, "line": line.map(Int64.init), "column": column.map(Int64.init), "path": path,
            "message": message,
        ]
    }
}
