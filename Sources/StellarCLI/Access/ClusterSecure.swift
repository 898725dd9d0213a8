import ArgumentParser
import StellarAPI
import StellarRPC

struct ClusterSecure: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "secure",
        abstract: "Turn an open cluster into one that admits only those that it knows.",
        usage: "sctl [global options] cluster secure",
        discussion: """
            All nodes must be reachable, and run this version. Their daemons start again, which takes some seconds; containers \
            go on. Remove --insecure from their command lines first.
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    func run() async throws {
        try await withClient(limit: .seconds(120)) { try await $0.access.secureCluster() }
        report("", "secured", "all nodes start again, secured")
    }
}
