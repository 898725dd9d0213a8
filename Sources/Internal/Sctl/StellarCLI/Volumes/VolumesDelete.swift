import ArgumentParser
import StellarAPI
import StellarClient
import StellarCompose
import StellarCore
import SwiftProtobuf

struct VolumesCreate: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "create",
        abstract: "Create an empty volume.",
        usage: "sctl [global options] volumes create <volume> [--node <node>]",
        discussion: """
            A deploy creates its volumes automatically. Use this command to choose the node, or to restore a backup \
            before the first deploy.

            EXAMPLES:
              sctl volumes create shop.data --node node-1
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var argument: VolumeArgument

    @Option(node: "The node to create the volume on. (default: the contacted node)")
    var node: String?

    func run() async throws {
        let volume = try await resolver(argument.project).volume(argument.volume, for: .change)
        let outcome = try await withCluster { try await $0.createVolume(volume, on: node) }
        report(outcome, action: "created", text: "created \(outcome.volumeList) on \(outcome.nodeList)")
    }
}

struct VolumesRename: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "rename",
        abstract: "Rename a volume and keep its data.",
        usage: "sctl [global options] volumes rename <name> <new-name>",
        discussion: """
            Stop the service first. Afterwards, change the volume's name in your file, and run 'sctl up -d'.

            EXAMPLES:
              sctl stop shop.db
              sctl volumes rename shop.data shop.orders
              sctl up -d -f shop.yaml
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var argument: VolumeNameArgument

    @Argument(help: "The new name, in the same app.")
    var newName: String

    func run() async throws {
        let name = try await resolver(argument.project).volume(argument.name, for: .change)
        let outcome = try await withCluster { try await $0.renameVolume(name, to: newName) }
        report(outcome, action: "renamed", text: "renamed \(name) to \(outcome.volumeList)")
    }
}

struct VolumesDelete: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "delete",
        abstract: "Move a volume, or one copy of it, to the trash.",
        usage: "sctl [global options] volumes delete <volume> [<options>]",
        discussion: """
            You can restore the data with 'sctl volumes undelete' for one day, unless the disk runs low on space.

            --purge frees the space at once: it permanently deletes the volume, and all of its data in the trash. A \
            restore that replaced that data can then no longer be undone. It requires the admin role.

            EXAMPLES:
              sctl volumes delete shop.data                # Delete the volume
              sctl volumes delete shop.data --node node-2  # Delete one copy
              sctl volumes delete shop.data --purge --trash-only --yes
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var argument: VolumeArgument

    @Option(node: "Delete only this node's copy or diverged data.")
    var node: String?

    @Flag(help: "Delete the data permanently, including what is already in the trash.")
    var purge = false

    @Flag(help: "With --purge, keep the volume, and delete only its data in the trash.")
    var trashOnly = false

    @Flag(help: "Confirm --purge. Without this flag, it only shows what would be deleted.")
    var yes = false

    func validate() throws {
        if trashOnly, !purge { throw ValidationError("--trash-only requires --purge") }
    }

    /// - Parameter volume: a name, or a placeholder for it.
    static func undoHint(_ volume: String) -> String {
        "the trash keeps the data for a day if disk space allows; to restore it: \(Remedy("volumes", "undelete", volume))"
    }

    private func deletePermanently(_ volume: String) async throws {
        let outcome = try await withCluster {
            try await $0.purgeVolume(volume, on: node, trashOnly: trashOnly, acceptingDataLoss: yes)
        }
        let part = trashOnly ? "the trashed data" : "the data"
        report(
            outcome,
            action: "purged",
            text: "permanently deleted \(part) of \(outcome.volumeList) on \(outcome.nodeList)"
        )
    }

    func run() async throws {
        let volume = try await resolver(argument.project).volume(argument.volume, for: .change)
        if purge { return try await deletePermanently(volume) }
        let outcome = try await withCluster { try await $0.deleteVolume(volume, on: node) }
        let part = node == nil ? "" : "the copy of "
        report(outcome, action: "deleted", text: "deleted \(part)\(outcome.volumeList) on \(outcome.nodeList)")
        // Without an item, undelete would not bring back this node's data if the volume has newer data elsewhere.
        console.note(
            node == nil
                ? Self.undoHint(volume)
                : "the trash keeps the data for a day if disk space allows (see: \(Remedy("volumes", "list", "--trash", volume)))"
        )
    }
}

struct VolumesPrune: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "prune",
        abstract: "Move unused volumes to the trash.",
        usage: "sctl [global options] volumes prune [--yes] [<name> ...]",
        discussion: """
            A volume is unused if no service in its app refers to it. The volumes of stopped services and scaled-down \
            replicas are kept, with all of their copies.

            EXAMPLES:
              sctl volumes prune        # List the unused volumes
              sctl volumes prune --yes  # Move them to the trash
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Flag(help: "Delete the volumes. Without this flag, they are only listed.")
    var yes = false

    @Argument(
        help: ArgumentHelp(
            "Prune only this volume, or the volumes of this app, service or replica.",
            valueName: "name"
        ),
        completion: NameCompletion.volumes
    )
    var names: [String] = []

    @OptionGroup var scope: ProjectScope

    func run() async throws {
        var names = self.names
        if !scope.allApps {
            let resolver = try resolver(scope.project)
            names = try await resolver.volumes(names, for: .change)
            if names.isEmpty, resolver.project.app != nil || resolver.project.problem != nil {
                names = [try resolver.app()]
                console.note("Pruning only \(names[0]). For the whole cluster, add --all-apps.")
            }
        }
        let unused = try await withClient { try await $0.volumes.list(.with { $0.names = names }) }
            .volumes.filter { $0.use == .unused }
        let isTable = globals.output == .table
        if !isTable { render(unused) { "" } }
        guard !unused.isEmpty else { return console.note("there are no unused volumes") }
        guard yes else {
            for row in unused where isTable { console.print("\(row.id) on \(row.node)".singleLine) }
            return console.note("to move them to the trash, add --yes")
        }
        let volumes = Set(unused.map(\.id)).sorted()
        let failures: [(volume: String, error: StellarError)] = try await withCluster {
            try await $0.deleteVolumes(volumes)
        }
        for volume in volumes where isTable && !failures.contains(where: { $0.volume == volume }) {
            let nodes: String = unused.filter { $0.id == volume }.map(\.node).joined(separator: ", ")
            console.print("deleted \(volume) on \(nodes)".singleLine)
        }
        if failures.count < volumes.count { console.note(VolumesDelete.undoHint("VOLUME")) }
        guard let first = failures.first else { return }
        throw Failure(
            failures.map { "\($0.volume): \($0.error.message)".singleLine },
            status: SctlExit(first.error.code)
        )
    }
}
