import ArgumentParser

/// Runs `stellar doctor`. It always examines the local host, and ignores `--addr`.
struct Doctor: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "doctor",
        abstract: "Check whether this machine can run as a node.",
        usage: "sctl doctor [--config <file>]",
        discussion: "Run it as root. To check a server instead, run: ssh root@HOST stellar doctor"
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Option(name: .long, help: ArgumentHelp("The daemon's configuration file.", valueName: "file"))
    var config: String?

    func run() async throws {
        console.note("Checking this machine. To check a server, run: ssh root@HOST stellar doctor")
        try SiblingProgram.run("stellar", arguments: ["doctor"] + (config.map { ["--config", $0] } ?? []))
    }
}
