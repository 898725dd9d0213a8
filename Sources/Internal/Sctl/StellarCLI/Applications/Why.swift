import ArgumentParser
import StellarAPI
import StellarClient
import StellarCore

struct Why: AppVerb {
    static let configuration = CommandConfiguration.verb(
        commandName: "why",
        abstract: "Explain why an app is or is not running.",
        usage: "sctl [global options] why [<name>] [--wait <duration>]",
        discussion: """
            Shows each problem and what to do about it, and the progress of a rolling update. \
            The contacted node answers from its own copy of the store, \
            so this works even if other nodes are unreachable.

            EXAMPLES:
              sctl why shop            # Explain the whole app
              sctl why shop.web.0      # Explain one replica
              sctl why shop --wait 2m  # Wait until the app is healthy
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var project: ProjectOption

    @Flag(help: "Also show healthy replicas, their placement, the latest command, and which services can connect.")
    var verbose = false

    @Option(
        help: ArgumentHelp(
            "First wait up to this long for the whole app to be healthy, and exit with 9 if it is not.",
            valueName: "duration"
        ),
        transform: {
            guard let limit = GoDuration.parse($0), limit >= .zero else {
                throw ValidationError("use a duration such as 30s")
            }
            return limit
        }
    )
    var wait: Duration?

    @Argument(help: .selection, completion: NameCompletion.replicas) var name: String?

    func run(with client: ClusterClient) async throws {
        let name = try await resolver(project).target(name, for: .read)
        var isHealthy = true
        if let wait { isHealthy = try await client.waitUntilHealthy(String(name.prefix { $0 != "." }), timeout: wait) }
        let lines = try await client.explain(name, verbose: verbose)
        let app = globals.output == .json ? try await client.existingApp(ApplicationName.app(of: name)) : nil
        render(Explanation(of: name, in: app, lines: lines)) { lines.terminated }
        guard isHealthy else { throw Failure("the app is not healthy", status: .notRunning) }
    }
}
