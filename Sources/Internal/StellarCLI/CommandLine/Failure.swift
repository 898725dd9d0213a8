package import StellarAPI
import StellarClient
package import StellarCompose
import StellarCore
import StellarPlatform
import StellarRPC

/// A command's error: the messages for stderr and the exit code.
struct Failure: Error, Equatable, JSONMessage {
    /// The error messages. Each is printed on its own line and must make sense alone.
    var messages: [String]
    var status: SctlExit
    /// Lines that follow the errors, such as the state that the command left behind or what to do next.
    var notes: [String] = []
    /// The gRPC status code, or nil if it follows from ``status``.
    private(set) var code: RPCCode?
    /// The errors of an invalid file, with their places.
    private var diagnostics: [Diagnostic] = []
    private var missingNodes: [MissingNode] = []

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

    /// Wraps a daemon's error.
    init(_ error: RPCError, status: SctlExit? = nil) {
        let problems = error.message.isEmpty ? ["the request failed (\(error.code))"] : error.cause.problems
        self.init(problems.map(\.singleLine), status: status ?? SctlExit(error.code))
        code = error.code
        diagnostics = error.fieldViolations.map { Diagnostic(.error, $0.field, at: nil, $0.description) }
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
        case let error as StellarError: self = .noEndpoint(error)
        case let error as RPCError where error.tls != nil: self = .handshake(error)
        case let error as RPCError where error.isShutdown:
            self.init(
                "the node's daemon is restarting or stopping; retry in a moment, or use another node with --addr",
                status: .unavailable
            )
        case let error as RPCError where error.connection != nil && endpoint != nil:
            self = .unreachable(error, endpoint)
        case let error as RPCError: self.init(error)
        default: self.init("\(error)".singleLine)
        }
    }

    /// The text for stderr.
    var text: String {
        (messages.map { Self.withRemediesOnOwnLines("Error: \($0)".singleLine) } + notes.map(\.singleLine)).joined(
            separator: "\n"
        )
    }

    /// Starts a new line at each sentence that names a command or an option, other than the first.
    private static func withRemediesOnOwnLines(_ message: String) -> String {
        let sentences = message.split(separator: ". ", omittingEmptySubsequences: false)
        return sentences.dropFirst().reduce(String(sentences[0])) { text, sentence in
            let isRemedy =
                sentence.first?.isUppercase == true && (sentence.contains("sctl ") || sentence.contains(" --"))
            // A full stop after a command would be copied with it.
            let endsWithCommand = text.split(separator: "\n").last?.contains(": sctl ") == true
            return isRemedy ? "\(text)\(endsWithCommand ? "" : ".")\n\(sentence)" : "\(text). \(sentence)"
        }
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

    private static func noEndpoint(_ error: StellarError) -> Failure {
        let status: SctlExit =
            switch error.code {
            case .notFound: .notFound
            case .unavailable: .unavailable
            case .aborted: .conflict
            case .unauthenticated, .permissionDenied: .denied
            default: .failure
            }
        return Failure(error.problems.map(\.singleLine), status: status)
    }

    /// Returns the failure for a connection error, with advice added. Its message already includes the address.
    private static func unreachable(_ error: RPCError, _ endpoint: StellarEndpoint?) -> Failure {
        let reason = error.message
        // why: libc's text
        let isNetworkDown = ["timed out", "No route", "is unreachable"].contains { reason.contains($0) }
        if error.connection == .timedOut || error.connection == .lost && isNetworkDown {
            return Failure(
                "\(reason.singleLine) (the network or the node is down; retry, or use another node with --addr)",
                status: .unavailable
            )
        }
        // A node also closes established connections when their client certificate is no longer valid.
        let mayBeRefused = endpoint?.isOfLogin == true && error.connection == .lost
        let advice =
            mayBeRefused
            ? "the network or the node may be down, or your login may no longer be valid; retry, or use another node with --addr"
            : connectionAdvice(for: endpoint?.description ?? "", needsSudo: needsSudo, isNode: NodeInstallation.exists)
        return Failure("\(reason.singleLine) (\(advice))", status: .unavailable)
    }

    private static let sudoAdvice = "this user may not use the daemon on this machine; run the command with sudo"

    private static var needsSudo: Bool { access(StellarEndpoint.defaultSocket, R_OK | W_OK) != 0 && errno == EACCES }

    /// Says what to do about a daemon that does not respond at `address`. The flags describe this machine.
    static func connectionAdvice(for address: String, needsSudo: Bool, isNode: Bool) -> String {
        let isSocket = address.hasPrefix("unix:")
        guard isSocket || address == StellarEndpoint.defaultAddress else {
            return
                "check that the node is up and that its firewall allows this port, or choose another node with --addr"
        }
        let isDefault = !isSocket || address.hasSuffix(StellarEndpoint.defaultSocket)
        if needsSudo, isDefault { return sudoAdvice }
        return !isDefault || isNode
            ? "start the daemon with \"systemctl start stellar\" or \"stellar server\", or choose another node with --addr"
            : "set up a server or connect to one with \(Remedy("cluster", "init", "USER@HOST")), or log in with \(Remedy("login", "FILE"))"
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

extension Failure {
    /// Returns the failure for a TLS error, with advice.
    fileprivate static func handshake(_ error: RPCError) -> Failure {
        let fix: String? =
            switch error.tls?.code {
            case .untrusted?, .refused?:
                "the cluster may have a new CA; get a new login file with \(Remedy("access", "grant"))"
            case .expired?: "check the clocks of this machine and of the node"
            case .refusedAsExpired?:
                "get a new login file with \(Remedy("access", "grant")), and log in again"
            case .notTLS?: "check the address: a node's API uses port 9000 by default"
            default: nil
            }
        let status: SctlExit =
            switch error.tls?.code {
            case .configuration?: .failure
            case .refused?, .refusedAsExpired?: .denied
            default: .unavailable
            }
        return Failure(error.message.singleLine + (fix.map { " (\($0))" } ?? ""), status: status)
    }
}
