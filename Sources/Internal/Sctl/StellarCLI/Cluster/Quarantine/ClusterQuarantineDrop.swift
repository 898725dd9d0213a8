import ArgumentParser
import StellarAPI

struct ClusterQuarantineDrop: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "drop",
        abstract: "Discard quarantined writes.",
        usage: "sctl [global options] cluster quarantine drop <key>...",
        discussion: """
            This cannot be undone. If a node does not respond, it keeps its copy of the writes, and the command exits \
            with 5.

            EXAMPLES:
              sctl cluster quarantine drop shop
              sctl cluster quarantine drop node-9/19c7a3f5d2400000
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var writes: QuarantinedArgument

    func run() async throws {
        try await change(.drop, writes, done: "dropped")
    }
}
