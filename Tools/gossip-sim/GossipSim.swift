import ArgumentParser
import SimulatedGossip

/// Runs simulated clusters: for `make sim`, `make sim-report`, and Docs/Internals/Benchmarks.md.
@main
struct GossipSim: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "gossip-sim",
        abstract: "Runs clusters of the membership machine on a simulated network, decided by seeds.",
        subcommands: [RunSeeds.self, Trace.self, Membership.self, Store.self, Report.self]
    )
}

/// Seeds on the command line: `7`, `1-64`, `1-64,100`.
struct Seeds: ExpressibleByArgument {
    var values: [UInt64]

    init?(argument: String) {
        guard let seeds = SimulationSeeds.parse(argument) else { return nil }
        values = seeds
    }
}
