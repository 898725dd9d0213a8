import ArgumentParser
import StellarClient
import StellarPlatform

struct Exec: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "exec",
        abstract: "Run a command in a running replica.",
        usage: "sctl [global options] exec [options] <name> [--] <command> ...",
        discussion: """
            If you name an app or a service, sctl picks one of its running replicas. Put options before the name. \
            sctl exits with the command's exit code, with 127 if the command is not found, or with 125 if sctl fails.

            The command reads sctl's stdin, so add < /dev/null in a script that needs its stdin afterwards. The \
            command gets a terminal if stdin and stdout are terminals.

            Ctrl-C and SIGTERM are forwarded to the command. When sctl exits, the command and any background \
            processes that it started are stopped.

            EXAMPLES:
              sctl exec db psql                  # Open a prompt in this project's db
              sctl exec shop.db psql < dump.sql  # Read input from a file
              sctl exec shop.web.1 ls -l /tmp    # Use a specific replica
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var project: ProjectOption
    @OptionGroup var replica: ReplicaIndexOption

    @OptionGroup var options: CommandOptions

    @Argument(
        parsing: .captureForPassthrough,
        help: ArgumentHelp(
            "The app, service or replica, followed by the command and its arguments.",
            valueName: "name"
        ),
        completion: NameCompletion.replicas
    )
    var words: [String] = []

    func validate() throws {
        try options.check(words)
        guard !words.isEmpty else { throw ValidationError("you must specify a service and a command") }
        guard !CommandOptions.command(words).isEmpty else {
            throw ValidationError("the command is missing; for a shell, add sh after \(words[0])")
        }
    }

    func run() async throws {
        let name = try await replica.applied(to: resolver(project).target(words[0], for: .read))
        let command = try options.command(words, in: .replica(name))
        let status = try await withCluster { try await options.run(command, with: $0) }
        // Exit with the remote command's status directly, because `SctlExit` cannot represent every value.
        if status != 0 { StellarPlatform.exit(Int32(truncatingIfNeeded: status)) }
    }
}
