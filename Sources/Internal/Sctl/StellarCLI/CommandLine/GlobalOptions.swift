import ArgumentParser
import StellarAPI
import StellarPlatform

/// The options that every command takes, before or after its name.
struct GlobalOptions: ParsableArguments {
    @Option(
        name: [.long, .customShort("a")],
        help: ArgumentHelp(
            "The daemon to connect to: HOST[:PORT], unix:///PATH or ssh://[USER@]HOST. (env: STELLAR_ADDR; "
                + "default: the local daemon if there is one, otherwise the current context)",
            valueName: "address"
        )
    )
    var addr: String?

    @Option(
        name: .long,
        help: ArgumentHelp(
            "The cluster to use, from 'sctl context list'. (env: STELLAR_CONTEXT, which overrides STELLAR_ADDR)",
            valueName: "name"
        )
    )
    var context: String?

    @Option(
        name: [.customLong("output"), .customShort("o")],
        help: ArgumentHelp(
            "The output format. 'wide' adds columns to 'sctl ps', and 'name' prints one name per line.",
            valueName: "format"
        )
    )
    var style: OutputStyle = .table

    /// The format that a command should produce. ``OutputStyle/printing(to:quiet:)`` converts JSON to other styles.
    var output: OutputFormat { style == .table || style == .wide ? .table : .json }

    @Flag(name: [.long, .customShort("q")], help: "Print only results, their warnings, and errors.")
    var quiet = false

    @Flag(name: [.long, .customShort("D")], help: "Log connection details to stderr.")
    var debug = false

    /// The options that select the cluster, as arguments.
    var clusterArguments: [String] { addr.map { ["--addr", $0] } ?? context.map { ["--context", $0] } ?? [] }

    /// The address of a node to contact instead of the chosen one, with the same credentials.
    var otherNode = ""
    /// DNS names at which a login also looks for its cluster.
    var domains: [String] = []

    /// Returns the daemon to connect to, based on the options and the environment.
    ///
    /// - Throws: `Failure` if the options conflict or the address is invalid.
    func endpoint() throws -> StellarEndpoint {
        let chosen = try chosenEndpoint()
        guard !otherNode.isEmpty else { return try chosen.trying(domains: domains) }
        if chosen.isOfLogin { return chosen.limited(to: try StellarEndpoint(otherNode).address) }
        return try .known(otherNode)
    }

    private func chosenEndpoint() throws -> StellarEndpoint {
        guard addr == nil || context == nil else { throw Failure("use either --addr or --context, not both") }
        if addr == nil, let name = context ?? environmentVariable("STELLAR_CONTEXT") { return try .context(name) }
        guard let given = addr ?? environmentVariable("STELLAR_ADDR") else { return try .standard() }
        do {
            return try .known(given)
        } catch {
            throw Failure("--addr: \(error)")
        }
    }
}

/// The formats that commands produce directly. The other output styles are derived from these.
enum OutputFormat {
    case table
    case json
}
