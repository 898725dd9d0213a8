import StellarCore

/// The exit codes of sctl. Codes 1 and 3 match the original Stellar; the others let scripts decide what to retry.
enum SctlExit: Int32, CaseIterable {
    case ok = 0
    case failure = 1
    case badAppFile = 2
    case unknownCommand = 3
    case notFound = 4
    case unavailable = 5
    case timedOut = 6
    case conflict = 7
    case denied = 8
    case notRunning = 9
    case waitingForNode = 10
    case partial = 11
    case commandNotRun = 125
    case programNotExecutable = 126
    case programNotFound = 127
    case interrupted = 130

    /// The exit code for an error, whether a daemon or the client has raised it.
    init(_ code: StellarError.Code) {
        self =
            switch code {
            case .notFound: .notFound
            case .unavailable: .unavailable
            case .deadlineExceeded: .timedOut
            case .alreadyExists, .failedPrecondition, .aborted: .conflict
            case .permissionDenied, .unauthenticated: .denied
            case .cancelled, .unknown, .invalidArgument, .resourceExhausted, .outOfRange, .unimplemented,
                .internalError, .dataLoss:
                .failure
            }
    }

    /// The `code` in the JSON of a failure that has only an exit code.
    var code: StellarError.Code {
        switch self {
        case .failure: .unknown
        case .notFound, .programNotFound, .programNotExecutable: .notFound
        case .unavailable, .waitingForNode: .unavailable
        case .timedOut: .deadlineExceeded
        case .conflict: .failedPrecondition
        case .denied: .permissionDenied
        case .notRunning: .aborted
        case .interrupted: .cancelled
        case .ok, .badAppFile, .unknownCommand, .partial, .commandNotRun: .invalidArgument
        }
    }

    var meaning: String {
        switch self {
        case .ok: "success"
        case .failure: "general error, or invalid usage"
        case .badAppFile: "invalid app file or compose file"
        case .unknownCommand: "unknown command"
        case .notFound: "not found"
        case .unavailable: "the daemon, or a node or service that it needs, is unreachable"
        case .timedOut: "timed out"
        case .conflict: "conflict: the object already exists, or is in the wrong state"
        case .denied: "permission denied"
        case .notRunning: "the app or the cluster is unhealthy, the deploy was rolled back, or a job failed"
        case .waitingForNode: "the change was accepted, but a node is unreachable or cannot serve it yet"
        case .partial: "the result is partial: it lacks the part of at least one node"
        case .commandNotRun: "exec, run: any failure of sctl itself"
        case .programNotExecutable: "exec, run: the command cannot be executed"
        case .programNotFound: "exec, run: command not found"
        case .interrupted: "interrupted by Ctrl-C"
        }
    }

    /// The list of exit codes that `sctl help exit-codes` shows.
    static var table: String {
        "EXIT CODES:\n"
            + allCases.map { status in
                let code = String(status.rawValue)
                return "  \(code)\(String(repeating: " ", count: 5 - code.count))\(status.meaning)"
            }.joined(separator: "\n")
    }
}
