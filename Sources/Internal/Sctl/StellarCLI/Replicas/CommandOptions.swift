import ArgumentParser
import StellarAPI
import StellarClient
import StellarPlatform

/// The options and stream handling that `sctl exec` and `sctl run` share.
struct CommandOptions: ParsableArguments {
    /// Docker's flag. It matters only in the background, where sctl would otherwise leave the terminal alone.
    @Flag(name: .shortAndLong, help: .hidden("Accepted for compatibility with Docker."))
    var interactive = false

    @Flag(name: .shortAndLong, help: "Allocate a terminal, even if stdout is not one.")
    var tty = false

    @Flag(name: [.customShort("T"), .customLong("no-tty"), .customLong("no-TTY")], help: "Do not allocate a terminal.")
    var noTTY = false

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
        help: ArgumentHelp(
            "Set an environment variable. A name alone passes on your own value. Can be repeated.",
            valueName: "name=value"
        )
    )
    var env: [String] = []

    @Option(node: "Run the command on this node.")
    var node: String?

    /// The values of `--env`, as `NAME=VALUE`.
    var variables: [String] {
        env.compactMap { variable in
            variable.contains("=") ? variable : environmentVariable(variable).map { "\(variable)=\($0)" }
        }
    }

    /// Returns the command to run: the arguments after the name, without a leading `--`.
    static func command(_ words: [String]) -> [String] {
        Array(words.dropFirst().first == "--" ? words.dropFirst(2) : words.dropFirst())
    }

    /// Checks the options. The parser leaves an unknown one in `words`, where it would be taken for the name.
    func check(_ words: [String]) throws {
        if let word = words.first, word.hasPrefix("-"), word != "--" {
            throw ValidationError("Unknown option '\(word)'")
        }
        for variable in env where variable.isEmpty || variable.hasPrefix("=") {
            throw ValidationError("--env: \"\(variable)\" is not NAME=VALUE")
        }
    }

    /// Builds a command from the options and the arguments after the name.
    ///
    /// - Throws: ``Failure`` if `-t` is set but stdin is not a terminal.
    func command(_ words: [String], in target: ExecCommand.Target) throws -> ExecCommand {
        let isTerminal = isatty(STDIN_FILENO) == 1
        if tty, !noTTY, !isTerminal { throw Failure("stdin is not a terminal; omit -t") }
        // A background process is stopped when it reads from its terminal.
        let hasInput = interactive || !isTerminal || [-1, getpgrp()].contains(tcgetpgrp(STDIN_FILENO))
        // A terminal changes line endings, which would corrupt redirected output.
        let hasTerminal = !noTTY && (tty || hasInput && isTerminal && isatty(STDOUT_FILENO) == 1)
        var command = ExecCommand(Self.command(words), in: target)
        command.node = node
        command.user = user
        command.workingDirectory = workdir
        command.environment = variables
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
                        if command.terminal != nil, command.hasInput {
                            terminal = RawTerminal()
                        } else {
                            group.addTask { try await SignalRelay.run(console) { try await process.signal($0) } }
                        }
                        // Read stdin only now, so that the terminal is already raw and a failed start consumes no input.
                        if command.hasInput { group.addTask { try await process.sendInput(of: STDIN_FILENO) } }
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
