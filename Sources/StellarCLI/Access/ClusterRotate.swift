import ArgumentParser
import StellarAPI

struct ClusterRotate: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "rotate",
        abstract: "Replace the cluster's CA, gossip key and proxy CA.",
        usage: "sctl [global options] cluster rotate",
        discussion: """
            Run this after removing a node, or if someone may have copied a node's keys. All nodes must be reachable. All \
            logins and tokens stop working, and the admission window closes. The proxies restart, and clients that trust \
            the proxy's CA for private names need its new root certificate.
            """
    )

    static let summary = "the cluster has a new CA, gossip key and proxy CA"

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    func run() async throws {
        try await withClient { try await $0.access.changeAuthority() }
        report("", "rotated", Self.summary)
    }
}
