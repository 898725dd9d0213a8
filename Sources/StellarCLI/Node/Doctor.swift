import ArgumentParser

/// Runs `stellar doctor`. It always examines the local host, and ignores `--addr`.
struct Doctor: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "doctor",
        abstract: "Examine this host: what a node needs, what is wrong, and what to do about it.",
        usage: "sctl doctor [--config <file>]",
        discussion: "Runs 'stellar doctor', the program beside sctl or in PATH, as root on the host itself."
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Option(name: .long, help: ArgumentHelp("The daemon's configuration file.", valueName: "file"))
    var config: String?

    func run() async throws {
        try SiblingProgram.run("stellar", arguments: ["doctor"] + (config.map { ["--config", $0] } ?? []))
    }
}
