import ArgumentParser
import StellarAPI

struct ClusterKeysUse: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "use",
        abstract: "Encrypt gossip with a different key.",
        usage: "sctl [global options] cluster keys use <key> | --file <file>",
        discussion: """
            Add the key to all nodes with 'sctl cluster keys add' first.

            EXAMPLES:
              sctl cluster keys use --file new.key
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var key: KeyArgument

    func run() async throws {
        try await change(.use, key, acceptsFingerprint: true, done: "in use")
    }
}
