import ArgumentParser
import StellarAPI

struct ClusterQuarantineAccept: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "accept",
        abstract: "Apply quarantined writes.",
        usage: "sctl [global options] cluster quarantine accept <key>...",
        discussion: """
            Each write is applied as if it had just been made, and replaces the current value of its key. An accepted \
            app starts running, and an accepted delete removes the value.

            EXAMPLES:
              sctl cluster quarantine accept shop
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var writes: QuarantinedArgument

    func run() async throws {
        try await change(.accept, writes, done: "accepted")
    }
}
