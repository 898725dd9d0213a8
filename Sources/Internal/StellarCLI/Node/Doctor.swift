import ArgumentParser

/// Runs `stellar doctor`. It always examines the local host, and ignores `--addr`.
struct Doctor: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "doctor",
        abstract: "Check whether this machine can run as a node.",
        usage: "sctl doctor [--config <file>]",
        discussion: """
            Run this command as root. It always checks the local machine, and changes nothing.

            EXAMPLES:
              sudo sctl doctor              # Check this machine
              ssh root@HOST stellar doctor  # Check a server
            """,
        shouldDisplay: false
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Option(
        name: .long,
        help: ArgumentHelp(
            "The daemon's configuration file. (default: the running daemon's settings, or /etc/stellar.json)",
            valueName: "file"
        )
    )
    var config: String?

    func run() async throws {
        console.note("Checking this machine. To check a server, run: ssh root@HOST stellar doctor")
        try SiblingProgram.run("stellar", arguments: ["doctor"] + (config.map { ["--config", $0] } ?? []))
    }
}
