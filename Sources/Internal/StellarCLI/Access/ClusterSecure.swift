import ArgumentParser
import StellarAPI
import StellarRPC

struct ClusterSecure: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "secure",
        abstract: "Turn on authentication and encryption in an insecure cluster.",
        usage: "sctl [global options] cluster secure",
        discussion: """
            First restart every daemon without --insecure. All nodes must be reachable and run this version of \
            Stellar. The command restarts the daemons, which takes a few seconds. Containers keep running.
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    func run() async throws {
        try await withClient(limit: .seconds(120)) { try await $0.access.secureCluster() }
        report("", "secured", "the cluster is secured, and all daemons are restarting")
    }
}
