import ArgumentParser

/// Runs a persistent multi-node cluster on this machine, for `make lab`, `make lab-clean` and Benchmarks/cluster.sh.
///
/// It uses the same fixtures as the integration tests.
@main
struct StellarLab: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "stellar-lab",
        abstract: "Run a test cluster on this machine, with each node in its own network namespace.",
        subcommands: [Up.self, Clean.self]
    )
}
