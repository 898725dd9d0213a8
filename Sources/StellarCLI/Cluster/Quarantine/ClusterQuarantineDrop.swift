import ArgumentParser
import StellarAPI

struct ClusterQuarantineDrop: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "drop",
        abstract: "Discard quarantined writes.",
        usage: "sctl [global options] cluster quarantine drop <key>...",
        discussion:
            "They cannot be restored. A node that does not respond still has them: it is named, and the exit code is 5."
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var writes: QuarantinedArgument

    func run() async throws {
        try await change(.drop, writes, done: "dropped")
    }
}
