import ArgumentParser
import StellarAPI
import StellarPlatform
import StellarRPCProtobuf
import SwiftProtobuf

/// The options and stream handling that `sctl exec` and `sctl run` share.
struct CommandOptions: ParsableArguments {
    @Flag(name: [.customLong("interactive"), .customShort("i")], help: "Pass stdin to the command.")
    var hasInput = false

    @Flag(name: [.customLong("tty"), .customShort("t")], help: "Allocate a terminal for the command.")
    var hasTerminal = false

    @Option(
        name: [.long, .customShort("u")],
        help: ArgumentHelp(
            "Run as this user: NAME, UID or UID:GID. (default: the container's user)",
            valueName: "user"
        )
    )
    var user: String?

    @Option(
        name: [.long, .customShort("w")],
        help: ArgumentHelp("The working directory. (default: the container's working directory)", valueName: "path")
    )
    var workdir: String?

    @Option(
        name: [.long, .customShort("e")],
        help: ArgumentHelp("Set an environment variable. Can be repeated.", valueName: "name=value")
    )
    var env: [String] = []

    @Option(
        name: .long,
        help: ArgumentHelp("Run the command on this node.", valueName: "node"),
        completion: NameCompletion.nodes
    )
    var node: String?

    /// Returns the command to run: the arguments after the name, without a leading `--`.
    static func command(_ words: [String]) -> [String] {
        Array(words.dropFirst().first == "--" ? words.dropFirst(2) : words.dropFirst())
    }

    func check() throws {
        for variable in env where !variable.contains("=") || variable.hasPrefix("=") {
            throw ValidationError("--env: \"\(variable)\" is not NAME=VALUE")
        }
    }

    /// Builds the first message of an exec call from the options.
    ///
    /// - Throws: ``Failure`` if `-i` and `-t` are both set but stdin is not a terminal.
    func start() throws -> ReplicaExecStart {
        if hasTerminal, hasInput, isatty(STDIN_FILENO) != 1 {
            throw Failure("stdin is not a terminal; omit -t")
        }
        var start = ReplicaExecStart()
        (start.node, start.user, start.workdir) = (node ?? "", user ?? "", workdir ?? "")
        (start.env, start.input) = (env, hasInput)
        if hasTerminal { start.terminal = TerminalSize.ofInput.message }
        return start
    }

    /// Relays input, output, signals and terminal size until the remote command exits, and returns its exit status.
    ///
    /// `started` is called with the container's ID and its node once the command is running.
    func talk(
        _ call: RPCTypedCall<ReplicaExecRequest, ReplicaExecResponse>,
        _ console: Console,
        started: (String, String) -> Void = { _, _ in }
    ) async throws -> UInt32 {
        var terminal: RawTerminal?
        defer {
            terminal?.restore()
            SignalRelay.end()
        }
        return try await withThrowingTaskGroup(of: Void.self) { group in
            if hasTerminal { group.addTask { try await Self.sendSizes(call) } }
            defer { group.cancelAll() }
            return try await call.status { name, node in
                started(name, node)
                // Take over the terminal only now. Until here, Ctrl-C must stop sctl, and ssh may need a password.
                if hasTerminal, hasInput {
                    terminal = RawTerminal()
                } else {
                    group.addTask {
                        try await SignalRelay.run(console) { number in
                            try await call.send(.with { $0.signal = UInt32(number) })
                        }
                    }
                }
                // Read stdin only now, so that the terminal is already raw and a failed start consumes no input.
                if hasInput { group.addTask { try await call.sendInput(of: STDIN_FILENO) } }
            } output: {
                console.write($0)
            }
        }
    }

    /// Sends changes of the terminal's size. It polls, because a SIGWINCH handler would affect the whole process.
    private static func sendSizes(_ call: RPCTypedCall<ReplicaExecRequest, ReplicaExecResponse>) async throws {
        var last = TerminalSize.ofInput
        while true {
            try await Task.sleep(for: .milliseconds(250))
            let size = TerminalSize.ofInput
            guard size != last else { continue }
            last = size
            try await call.send(.with { $0.size = size.message })
        }
    }
}

extension TerminalSize {
    fileprivate static var ofInput: TerminalSize {
        TerminalSize.of(STDIN_FILENO) ?? TerminalSize.of(STDOUT_FILENO) ?? TerminalSize(columns: 80, rows: 24)
    }

    fileprivate var message: ReplicaTerminalSize {
        .with { ($0.columns, $0.rows) = (UInt32(columns), UInt32(rows)) }
    }
}
