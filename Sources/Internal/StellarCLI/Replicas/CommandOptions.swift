import ArgumentParser
import StellarAPI
import StellarClient
import StellarPlatform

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

    /// Checks the options. The parser leaves an unknown one in `words`, where it would be taken for the name.
    func check(_ words: [String]) throws {
        if let word = words.first, word.hasPrefix("-"), word != "--" {
            throw ValidationError("Unknown option '\(word)'")
        }
        for variable in env where !variable.contains("=") || variable.hasPrefix("=") {
            throw ValidationError("--env: \"\(variable)\" is not NAME=VALUE")
        }
    }

    /// Builds a command from the options and the arguments after the name.
    ///
    /// - Throws: ``Failure`` if `-i` and `-t` are both set but stdin is not a terminal.
    func command(_ words: [String], in target: ExecCommand.Target) throws -> ExecCommand {
        if hasTerminal, hasInput, isatty(STDIN_FILENO) != 1 {
            throw Failure("stdin is not a terminal; omit -t")
        }
        var command = ExecCommand(Self.command(words), in: target)
        command.node = node
        command.user = user
        command.workingDirectory = workdir
        command.environment = env
        command.hasInput = hasInput
        if hasTerminal { command.terminal = (TerminalSize.ofInput.columns, TerminalSize.ofInput.rows) }
        return command
    }

    /// Relays input, output, signals and terminal size until the remote command exits, and returns its exit status.
    ///
    /// `whileRunning` starts with the command, and is cancelled when the command exits.
    func run(
        _ command: ExecCommand,
        with client: ClusterClient,
        whileRunning: (@Sendable (ExecProcess) async throws -> Void)? = nil
    ) async throws -> Int {
        let console = Console.current
        var terminal: RawTerminal?
        defer {
            terminal?.restore()
            SignalRelay.end()
        }
        do {
            return try await withThrowingTaskGroup(of: Void.self) { group in
                defer { group.cancelAll() }
                return try await client.exec(command) { event in
                    switch event {
                    case .notice(let text): console.note(text.singleLine)
                    case .output(let bytes): console.write(bytes)
                    case .errorOutput(let bytes): _ = try? FileBytes.write(bytes, to: STDERR_FILENO)
                    case .started(let process):
                        if let whileRunning { group.addTask { try await whileRunning(process) } }
                        if let size = command.terminal {
                            let first = TerminalSize(columns: size.columns, rows: size.rows)
                            group.addTask { try await Self.sendSizes(after: first, to: process) }
                        }
                        // Take over the terminal only now. Until here, Ctrl-C must stop sctl, and ssh may need a password.
                        if hasTerminal, hasInput {
                            terminal = RawTerminal()
                        } else {
                            group.addTask { try await SignalRelay.run(console) { try await process.signal($0) } }
                        }
                        // Read stdin only now, so that the terminal is already raw and a failed start consumes no input.
                        if hasInput { group.addTask { try await process.sendInput(of: STDIN_FILENO) } }
                    }
                }
            }
        } catch let error as ExecError {
            throw Failure(
                error.description.singleLine,
                status: error.status == 127 ? .programNotFound : .programNotExecutable
            )
        }
    }

    /// Sends changes of the terminal's size. It polls, because a SIGWINCH handler would affect the whole process.
    private static func sendSizes(after first: TerminalSize, to process: ExecProcess) async throws {
        var last = first
        while true {
            try await Task.sleep(for: .milliseconds(250))
            let size = TerminalSize.ofInput
            guard size != last else { continue }
            last = size
            try await process.resize(columns: size.columns, rows: size.rows)
        }
    }
}

extension TerminalSize {
    fileprivate static var ofInput: TerminalSize {
        TerminalSize.of(STDIN_FILENO) ?? TerminalSize.of(STDOUT_FILENO) ?? TerminalSize(columns: 80, rows: 24)
    }
}
