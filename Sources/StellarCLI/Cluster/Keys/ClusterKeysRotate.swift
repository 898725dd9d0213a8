import ArgumentParser
import StellarAPI

struct ClusterKeysRotate: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "rotate",
        abstract: "Give all nodes a new key in place of the old ones.",
        usage: "sctl [global options] cluster keys rotate",
        discussion: "A secured cluster does it by itself each week. A node that is dead gets the key when it is back."
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    func run() async throws {
        try await withClient { try await $0.access.changeGossipKey() }
        report("", "rotated", "all nodes have a new key")
    }
}
