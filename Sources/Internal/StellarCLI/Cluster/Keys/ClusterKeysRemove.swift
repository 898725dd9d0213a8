import ArgumentParser
import StellarAPI

struct ClusterKeysRemove: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "remove",
        abstract: "Remove a gossip key from all nodes.",
        usage: "sctl [global options] cluster keys remove <key> | --file <file>",
        discussion: """
            You cannot remove a key that a node still encrypts with. Run 'sctl cluster keys use' with another key \
            first.

            EXAMPLES:
              sctl cluster keys remove 630dcd2966c43366
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var key: KeyArgument

    func run() async throws {
        try await change(.remove, key, acceptsFingerprint: true, done: "removed")
    }
}
