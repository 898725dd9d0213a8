import Glibc
import StellarCore
import StellarSystem

/// Runs the commands of an installed Caddy, as Caddy's user.
struct CaddyBinary: Sendable {
    /// Caddy normally validates or loads a configuration in well under a second.
    private static let limit = Duration.seconds(20)
    /// Validations share a scratch storage, so only one runs at a time.
    private static let validations = KeyedLock<String>()

    var path: String
    var version: CaddyVersion
    var user: CaddyUser
    /// The value of ``stamp(of:)`` when the version was read.
    let stamp: String

    /// Identifies a file's content. The version does not, because a distribution's security updates keep it.
    static func stamp(of path: String) -> String {
        var file = stat()
        guard stat(path, &file) == 0 else { return "missing" }
        return "\(file.st_ino) \(file.st_size) \(file.st_mtim.tv_sec) \(file.st_mtim.tv_nsec)"
    }

    /// Asks the Caddy at `path` for its version.
    ///
    /// - Throws: `StellarError` if it is too old or does not respond.
    init(path: String, user: CaddyUser) async throws {
        self.path = path
        self.user = user
        stamp = Self.stamp(of: path)
        guard
            case .ended(.exited(0), let output, _) = try await Self.run(path, ["version"], environment: [:], input: [])
        else {
            throw StellarError(.unavailable, "cannot run \(path) version; check your Caddy installation")
        }
        version = CaddyVersion(String(decoding: output, as: UTF8.self)) ?? .newestKnown
        guard version >= .oldestSupported else {
            throw StellarError(
                .failedPrecondition,
                "caddy \(version) is too old; install \(CaddyVersion.oldestSupported) or later"
            )
        }
    }

    private static func run(
        _ path: String,
        _ arguments: [String],
        environment: [String: String],
        input: [UInt8]
    ) async throws -> ProgramRun.Outcome {
        try await ProgramRun(
            path: path,
            arguments: arguments,
            environment: environment,
            input: input,
            outputLimit: 1 << 20,
            timeLimit: limit
        ).outcome()
    }

    /// Finds the error message in Caddy's output, which can also contain log entries and a stack trace.
    static func errorMessage(in output: [UInt8]) -> String {
        let lines = String(decoding: output, as: UTF8.self).split(separator: "\n")
        let marks = ["Error: ", "validate: ", "panic: ", "fatal error: "]
        if let line = lines.first(where: { line in marks.contains { line.hasPrefix($0) } }) {
            // Caddy names every module on the way to the one that failed.
            let start = line.ranges(of: ": provision ").last?.upperBound ?? line.startIndex
            return String(line[start...].trimmingPrefix("Error: "))
        }
        guard let last = lines.last else { return "" }
        guard let entry = CaddyLog.Entry(Array(last.utf8)) else { return String(last) }
        return entry.isError ? [entry.message, entry.error].filter { !$0.isEmpty }.joined(separator: ": ") : ""
    }

    /// Makes the running Caddy load a configuration, even if it is unchanged.
    ///
    /// - Throws: `StellarError`. Caddy then keeps its previous configuration.
    func load(_ configuration: CaddyConfiguration) async throws {
        let arguments = ["reload", "--force", "--config", "-", "--address", CaddyUser.adminAddress]
        if let errors = try await run(arguments, input: configuration.text).errors {
            throw StellarError(
                .failedPrecondition,
                "caddy rejected the configuration: \(Self.errorMessage(in: errors))"
            )
        }
    }

    /// Returns why Caddy would reject a configuration, or nil if it is valid. The running proxy is not affected.
    func problem(with configuration: CaddyConfiguration) async throws -> String? {
        try await Self.validations.withUncancelledLock(user.dataDirectory) {
            // Validation creates a certificate authority. One that a crash left incomplete would fail all later validations.
            _ = try? DirectoryOwner.access("\(user.dataDirectory)/home") {
                try Disk.removeDirectory("\($0)/\(SharedStoragePath.authority)")
            }
            return try await problem(withJSON: configuration.textForValidation)
        }
    }

    /// Returns why Caddy would reject a certificate, or nil if it is valid.
    func problem(with pair: CaddyConfiguration.KeyPair) async throws -> String? {
        let certificates: JSONNode = .dictionary([("load_pem", .list([pair.json]))])
        let configuration: JSONNode = .dictionary([
            ("apps", .dictionary([("tls", .dictionary([("certificates", certificates)]))]))
        ])
        return try await problem(withJSON: configuration.text(indented: false))
    }

    private func problem(withJSON text: String) async throws -> String? {
        try await run(["validate", "--config", "-"], input: text).errors.map(Self.errorMessage)
    }

    /// - Returns: Caddy's standard output, and its standard error if it failed.
    private func run(_ arguments: [String], input: String) async throws -> (output: [UInt8], errors: [UInt8]?) {
        try user.prepare()
        let shell = user.shellArguments(running: [path] + arguments)
        switch try await Self.run("/bin/sh", shell, environment: user.environment, input: Array(input.utf8)) {
        case .ended(.exited(0), let output, _): return (output, nil)
        case .ended(_, let output, let errors): return (output, errors)
        case .failed(let reason): throw StellarError(.internalError, "caddy \(arguments[0]) \(reason)")
        case .timedOut: throw StellarError(.unavailable, "caddy \(arguments[0]) timed out")
        }
    }

    /// Converts Caddyfile directives to routes in Caddy's JSON format.
    ///
    /// - Throws: `StellarError` with `invalidArgument` if Caddy rejects them, or if they configure more than request handling.
    func routes(of directives: [String]) async throws -> JSONNode {
        let caddyfile = ":1 {\n" + directives.joined(separator: "\n") + "\n}\n"
        let (output, errors) = try await run(
            ["adapt", "--config", "/dev/stdin", "--adapter", "caddyfile"],
            input: caddyfile
        )
        if let errors {
            // The file name and line number refer to the generated Caddyfile, so they would not help the user.
            let reason = Self.errorMessage(in: errors)
            let text =
                reason.hasPrefix("/dev/stdin") ? reason.drop { $0 != " " }.drop { " -".contains($0) } : reason[...]
            throw StellarError(.invalidArgument, String(text))
        }
        var node = try JSONReader.read(output, maximumSize: output.count)
        for name in ["apps", "http", "servers", "srv0"] {
            guard case .object(let members) = node.value, members.count == 1, members[0].name == name else {
                throw Self.notForRequests
            }
            node = members[0].node
        }
        guard case .object(let members) = node.value, members.map(\.name) == ["listen", "routes"] else {
            throw Self.notForRequests
        }
        return members[1].node
    }

    private static let notForRequests = StellarError(
        .invalidArgument,
        "only directives that handle requests are allowed, not other servers, tls or log"
    )
}
