import ArgumentParser
import StellarAPI

struct ClusterKeysRotate: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "rotate",
        abstract: "Replace the gossip keys with a new one.",
        usage: "sctl [global options] cluster keys rotate",
        discussion: """
            A secured cluster does this automatically every week. A node that is down gets the new key when it comes \
            back.
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    func run() async throws {
        try await withClient { try await $0.access.changeGossipKey() }
        report("", "rotated", "rotated the gossip key")
    }
}
