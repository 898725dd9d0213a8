import ArgumentParser

/// Runs `stellar-simulator`, which contains the daemon's code.
struct Simulate: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "simulate",
        abstract: "Show what failures would do to apps, without a cluster.",
        usage: "sctl simulate [--svg <file>] <scenario>",
        discussion: """
            Runs the daemon's own code on simulated hosts, and prints the timeline. A scenario:

              {"nodes": [{"name": "a"}, {"name": "b", "labels": ["rack=b"]}],
               "apps": ["shop.json"],
               "script": [{"at": "10s", "create": "shop-2.json"},
                          {"at": "15s", "power_off": ["rack=b"]}]}

            Further steps: power_on, kill_daemon, start_daemon, cut_off, reconnect, drain, uncordon, scale, delete, crash.
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Option(name: .long, help: ArgumentHelp("Also draw the timeline into this file.", valueName: "file"))
    var svg: String?

    @Argument(help: "A JSON file with nodes, apps and a script.", completion: .file())
    var scenario: String

    func run() async throws {
        try SiblingProgram.run("stellar-simulator", arguments: (svg.map { ["--svg", $0] } ?? []) + ["--", scenario])
    }
}
