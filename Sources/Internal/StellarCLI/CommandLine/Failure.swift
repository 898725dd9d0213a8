import StellarAPI
import StellarClient
import StellarCompose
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

    init(_ message: String, status: SctlExit = .failure, notes: [String] = []) {
        self.init([message], status: status, notes: notes)
    }

    init(_ messages: [String], status: SctlExit, notes: [String] = []) {
        self.messages = messages
        self.status = status
        self.notes = notes
    }

    /// Wraps a daemon's error.
    init(_ error: RPCError, status: SctlExit? = nil) {
        let message = error.message.isEmpty ? "the request failed (\(error.code))" : error.message
        self.init(Self.problems(in: message), status: status ?? SctlExit(error.code))
        code = error.code
    }

    /// Converts any error that a command threw.
    init(_ error: any Error, endpoint: StellarEndpoint?) {
        switch error {
        case let failure as Failure: self = failure
        case let error as ComposeError: self.init(error.diagnostics.map(\.description), status: .badAppFile)
        case let refusal as DeployRefusal:
            self.init(
                refusal.questions.flatMap(\.details).map(\.singleLine),
                status: .conflict,
                notes: ["Nothing was deployed."] + refusal.questions.advice
            )
        case let error as StellarError: self = .noEndpoint(error)
        case let error as RPCError where error.tls != nil: self = .insecure(error, endpoint)
        case let error as RPCError where error.isShutdown:
            self.init(
                "the node's daemon is restarting or stopping; retry in a moment, or use another node with --addr",
                status: .unavailable
            )
        case let error as RPCError where error.isAboutTheConnection(to: endpoint):
            self = .unreachable(error.message, endpoint)
        case let error as RPCError
        where error.code == .unauthenticated && endpoint?.description == StellarEndpoint.defaultAddress
            && Self.needsSudo:
            self.init(Self.sudoAdvice, status: .denied)
        case let error as RPCError where error.isFromOlderNode:
            let advice =
                "run sctl cluster upgrade, choose an upgraded node with --addr, or use the sctl of the node's version"
            self.init(RPCError(.unimplemented, "the node's version of Stellar is too old for this command; \(advice)"))
        case let error as RPCError: self.init(error)
        default: self.init("\(error)".singleLine)
        }
    }

    /// The text for stderr.
    var text: String {
        (messages.map { "Error: \($0)" } + notes).map(\.singleLine).joined(separator: "\n")
    }

    /// An error of the HTTP API, with the notes and the exit code.
    var members: KeyValuePairs<String, any JSONValue> {
        let message = messages.joined(separator: "\n")
        return [
            "error": message, "message": message, "code": Int64((code ?? status.code).rawValue), "notes": notes,
            "exit_code": status.rawValue,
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
            default: .failure
            }
        return Failure(problems(in: error.description), status: status)
    }

    private static func problems(in message: String) -> [String] {
        message.split(separator: DeployProblems.separator).map { String($0).singleLine }
    }

    /// Returns the failure for a connection error, with advice added. `reason` already includes the address.
    private static func unreachable(_ reason: String, _ endpoint: StellarEndpoint?) -> Failure {
        if !reason.hasPrefix("cannot connect"),
            ["did not respond", "timed out", "No route", "is unreachable"].contains(where: { reason.contains($0) })
        {
            return Failure(
                "\(reason.singleLine) (the network or the node is down; retry, or use another node with --addr)",
                status: .unavailable
            )
        }
        // A node also closes established connections when their client certificate is no longer valid.
        let mayBeRefused = endpoint?.tls?.identity != nil && !reason.hasPrefix("cannot connect")
        let advice =
            mayBeRefused
            ? "the network or the node may be down, or your login may no longer be valid; retry, or use another node with --addr"
            : connectionAdvice(for: endpoint?.description ?? "", needsSudo: needsSudo, isNode: isNode)
        return Failure("\(reason.singleLine) (\(advice))", status: .unavailable)
    }

    private static let sudoAdvice = "this user may not use the daemon on this machine; run the command with sudo"

    private static var needsSudo: Bool { access(StellarEndpoint.defaultSocket, R_OK | W_OK) != 0 && errno == EACCES }

    private static var isNode: Bool {
        ["/etc/stellar.json", "/var/lib/stellar"].contains { (path: String) in access(path, F_OK) == 0 }
    }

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
            : "set up a server or connect to one with \"sctl cluster init USER@HOST\", or log in with \"sctl login FILE\""
    }
}

extension Failure {
    /// Returns the failure for a TLS error, with advice on which command-line options would fix it.
    fileprivate static func insecure(_ error: RPCError, _ endpoint: StellarEndpoint?) -> Failure {
        // An address without TLS options uses TLS only if a saved login was found for it.
        let usesLogin = endpoint.map { $0.isOfLogin || $0.tls == nil } ?? false
        let fix: String? =
            switch error.tls?.code {
            case .untrusted? where usesLogin:
                "the cluster may have a new CA; get a new login file with sctl cluster access grant"
            case .untrusted?: "pass the daemon's CA certificate with --ca FILE, or with --cert FILE and no --key"
            case .wrongName?: "use a name from the certificate in --addr, or issue a certificate for this name"
            case .expired?: "check the clock, or renew the daemon's certificate; no restart is needed"
            case .certificateRequired?: "pass a client certificate with --cert FILE --key FILE"
            case .refusedAsExpired? where usesLogin:
                "get a new login file with sctl cluster access grant, and log in again"
            case .refused? where endpoint?.tls?.identity != nil, .refusedAsExpired?:
                "pass a valid client certificate from the daemon's --tls-client-ca with --cert and --key"
            case .notTLS?: "the daemon has no --tls-cert; omit --cert, --key, --ca and --skip-verify"
            case .tlsRequired?: "pass the daemon's CA certificate with --ca FILE, or use its Unix socket on the node"
            default: nil
            }
        let status: SctlExit =
            switch error.tls?.code {
            case .configuration?: .failure
            case .certificateRequired?, .refused?, .refusedAsExpired?: .denied
            default: .unavailable
            }
        return Failure(error.message.singleLine + (fix.map { " (\($0))" } ?? ""), status: status)
    }
}

extension RPCError {
    /// Whether the node does not know the method. A secured node says that such a method requires the node role, which no
    /// method for backups or volumes does.
    fileprivate var isFromOlderNode: Bool {
        if code == .unimplemented { return message.contains(" has no method ") }
        return code == .permissionDenied && message.contains("requires the node role")
            && ["Backups", "Volumes"].contains { message.contains("(API method: \($0)/") }
    }

    /// Whether the client could not reach the daemon, as opposed to the daemon reporting that another node or service
    /// is unavailable. Only the client's own errors include the endpoint's address.
    fileprivate func isAboutTheConnection(to endpoint: StellarEndpoint?) -> Bool {
        guard let endpoint else { return false }
        return code == .unavailable && endpoint.addresses.contains { message.contains("\($0)") }
    }
}
