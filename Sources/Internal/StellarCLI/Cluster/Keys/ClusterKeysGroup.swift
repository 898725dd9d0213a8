import ArgumentParser

struct ClusterKeysGroup: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "keys",
        abstract: "Manage the gossip encryption keys.",
        discussion: """
            A secured cluster rotates its key automatically. To switch to your own key without an interruption, run \
            'add', 'use' and 'remove' in that order. If a step does not reach every node, it exits with 5. Repeat \
            that step before you continue.

            Keys are never printed. A key is identified by its fingerprint: the first 16 hexadecimal digits of its \
            SHA-256 hash.

            EXAMPLES:
              openssl rand -base64 32 > new.key
              sctl cluster keys add --file new.key
              sctl cluster keys use --file new.key
              sctl cluster keys remove 630dcd2966c43366
            """,
        subcommands: [
            ClusterKeysList.self, ClusterKeysAdd.self, ClusterKeysUse.self, ClusterKeysRemove.self,
            ClusterKeysRotate.self,
        ]
    )
}
