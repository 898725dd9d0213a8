import ArgumentParser
import StellarAPI
import StellarCore

struct ClusterRotate: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "rotate",
        abstract: "Replace the cluster's CA, gossip key, proxy CA and database keys.",
        usage: "sctl [global options] cluster rotate [--gossip-key]",
        discussion: """
            Run this after removing a node, or if someone may have copied a node's keys. All nodes must be reachable. All \
            logins and tokens stop working, and the admission window closes. The proxies restart, and clients that trust \
            the proxy's CA for private names need its new root certificate. Each node encrypts its database with a new \
            key. Backups are paused until you run 'sctl backups setup' again, because removed nodes know their password.
            """
    )

    static let summary = "the cluster has a new CA, gossip key, proxy CA and database keys"
    static let backupAdvice = "if you use backups, they are paused until you run: \(Remedy("backups", "setup", "URL"))"

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Flag(help: "Replace only the gossip key. Logins keep working, and nodes may be down.")
    var gossipKey = false

    func run() async throws {
        if gossipKey {
            try await withClient { try await $0.access.changeGossipKey() }
            return report("", "rotated", "the cluster has a new gossip key")
        }
        try await withClient { try await $0.access.changeAuthority() }
        report("", "rotated", Self.summary)
        console.note(Self.backupAdvice)
    }
}
