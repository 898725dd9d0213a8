import ArgumentParser
import StellarClient
import StellarCompose

/// The `--yes` flag of the commands that replace a primary.
struct DataLossOption: ParsableArguments {
    @Flag(help: "Confirm that data may be lost. Without this flag, the command only shows what would be lost.")
    var yes = false
}

struct VolumesPromote: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "promote",
        abstract: "Make a standby copy the primary.",
        usage: "sctl [global options] volumes promote <name> [--node <node>] [--yes]",
        discussion: """
            Use this command if the primary is lost. Replicas start on the copy, so they lose any writes since it was \
            last updated. The old primary is kept and listed as diverged. So is a copy that is newer than the \
            promoted one, until a new copy replaces it and moves it to the trash.

            After a reboot, a primary that has standby copies waits until it reaches another node. To start it \
            without waiting, promote it on its own node. To limit the wait, set standby.start_alone_after.

            EXAMPLES:
              sctl volumes promote shop.data        # Show what would be lost
              sctl volumes promote shop.data --yes  # Promote the newest copy
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var argument: VolumeNameArgument
    @OptionGroup var loss: DataLossOption

    @Option(node: "Promote the copy on this node. (default: the newest reachable copy)")
    var node: String?

    func run() async throws {
        let name = try await resolver(argument.project).volume(argument.name, for: .change)
        let outcome = try await withCluster { try await $0.promoteVolume(name, on: node, acceptingDataLoss: loss.yes) }
        report(outcome, action: "promoted", text: "promoted \(outcome.volumeList) on \(outcome.nodeList)")
    }
}

struct VolumesReset: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "reset",
        abstract: "Replace a volume with an empty one.",
        usage: "sctl [global options] volumes reset <name> [--node <node>] [--yes]",
        discussion: """
            Use this command if the data is lost and there is no copy to promote. Any data on the chosen node is \
            moved to the trash. Data on other nodes is kept and listed as diverged.

            EXAMPLES:
              sctl volumes reset shop.data        # Show what would be lost
              sctl volumes reset shop.data --yes  # Start with an empty volume
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var argument: VolumeNameArgument
    @OptionGroup var loss: DataLossOption

    @Option(node: "The node for the empty volume. (default: the volume's current node, if it is reachable)")
    var node: String?

    func run() async throws {
        let name = try await resolver(argument.project).volume(argument.name, for: .change)
        let outcome = try await withCluster { try await $0.resetVolume(name, on: node, acceptingDataLoss: loss.yes) }
        report(outcome, action: "reset", text: "reset \(outcome.volumeList) on \(outcome.nodeList)")
    }
}

struct VolumesUndelete: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "undelete",
        abstract: "Restore a volume from the trash.",
        usage: "sctl [global options] volumes undelete <volume> [--item <id>] [--yes]",
        discussion: """
            The trash keeps deleted, replaced and moved data for one day, if disk space allows. The restored data \
            becomes the primary, on the node that stores it. You need --yes if the volume still exists, or if the \
            data was not its last primary.

            After 'sctl rm --volumes', the app's name restores all of its volumes and secrets.

            EXAMPLES:
              sctl volumes list --trash
              sctl volumes undelete shop.data
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var argument: VolumeArgument
    @OptionGroup var loss: DataLossOption

    @Option(
        help: ArgumentHelp(
            "The ITEM to restore, from 'sctl volumes list --trash'. (default: the newest data)",
            valueName: "id"
        )
    )
    var item: String?

    func run() async throws {
        let resolver = try resolver(argument.project)
        let volume =
            argument.volume == resolver.project.app
            ? argument.volume : try await resolver.volume(argument.volume, for: .change)
        let outcome = try await withCluster {
            try await $0.undeleteVolume(volume, item: item, acceptingDataLoss: loss.yes)
        }
        report(
            outcome,
            action: "undeleted",
            text: "undeleted \(outcome.volumes.isEmpty ? "no volumes" : outcome.volumeList)"
                + (outcome.volumes.count == 1 ? " on \(outcome.nodeList)" : "")
        )
    }
}
