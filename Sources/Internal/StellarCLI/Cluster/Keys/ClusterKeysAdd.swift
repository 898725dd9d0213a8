import ArgumentParser
import StellarAPI

struct ClusterKeysAdd: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "add",
        abstract: "Add a gossip key to all nodes.",
        usage: "sctl [global options] cluster keys add <key> | --file <file>",
        discussion: """
            Nodes can then decrypt messages with this key. To encrypt with it, run 'sctl cluster keys use'.

            EXAMPLES:
              sctl cluster keys add --file new.key
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var key: KeyArgument

    func run() async throws {
        try await change(.add, key, acceptsFingerprint: false, done: "added")
    }
}
