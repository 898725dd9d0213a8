import ArgumentParser

/// Runs `stellar-simulator`, which contains the daemon's code.
struct Simulate: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "simulate",
        abstract: "Simulate failures without a cluster.",
        usage: "sctl simulate [--svg <file>] <scenario>",
        discussion: """
            Runs the daemon's code on simulated nodes, and prints a timeline of what happens to your apps. A scenario \
            file looks like this:

              {"nodes": [{"name": "a"}, {"name": "b", "labels": ["rack=b"]}],
               "apps": ["shop.json"],
               "script": [{"at": "10s", "create": "shop-2.json"},
                          {"at": "15s", "power_off": ["rack=b"]}]}

            Other script actions are power_on, kill_daemon, start_daemon, cut_off, reconnect, drain, uncordon, scale, \
            delete and crash.

            EXAMPLES:
              sctl simulate scenario.json
              sctl simulate --svg timeline.svg scenario.json
            """,
        shouldDisplay: false
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Option(name: .long, help: ArgumentHelp("Also save the timeline as an SVG image.", valueName: "file"))
    var svg: String?

    @Argument(help: "The scenario file (JSON).", completion: .file())
    var scenario: String

    func run() async throws {
        try SiblingProgram.run(
            "stellar-simulator",
            arguments: (svg.map { ["--svg", $0] } ?? []) + ["--", scenario],
            advice: "build it from Stellar's source with: make simulator"
        )
    }
}
