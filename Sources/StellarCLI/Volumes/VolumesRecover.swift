import ArgumentParser
import StellarAPI
import SwiftProtobuf

/// The flag of the commands that replace a primary.
struct DataLossOption: ParsableArguments {
    @Flag(help: "Accept the loss of data. Without this flag, the command only says what would be lost.")
    var yes = false
}

struct VolumesPromote: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "promote",
        abstract: "Make a copy the primary, after the primary was lost.",
        usage: "sctl [global options] volumes promote <name> [--node <node>] [--yes]",
        discussion: """
            The replicas start on the copy, without anything that was written after it was made. If the old primary comes back, \
            its data is kept and listed as diverged.

              sctl volumes promote shop.data         what would be lost
              sctl volumes promote shop.data --yes
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var argument: VolumeNameArgument
    @OptionGroup var loss: DataLossOption

    @Option(
        help: ArgumentHelp("The node with the copy. Default: the newest reachable copy.", valueName: "node"),
        completion: NameCompletion.nodes
    )
    var node: String?

    func run() async throws {
        let request = VolumeReplaceRequest(argument, on: node, loss)
        let outcome = try await withClient(limit: nil) { try await $0.volumes.promote(request) }
        report(outcome, action: "promoted", text: "promoted \(outcome.volumeList) on \(outcome.nodeList)")
    }
}

struct VolumesReset: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "reset",
        abstract: "Start again with an empty volume.",
        usage: "sctl [global options] volumes reset <name> [--node <node>] [--yes]",
        discussion: """
            Use this command if the data is lost and there is no copy to promote. Data that the chosen node still has goes to the \
            trash. Data on other nodes is kept and listed as diverged.
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var argument: VolumeNameArgument
    @OptionGroup var loss: DataLossOption

    @Option(
        help: ArgumentHelp(
            "The node for the empty volume. Default: its node, if that is reachable.",
            valueName: "node"
        ),
        completion: NameCompletion.nodes
    )
    var node: String?

    func run() async throws {
        let request = VolumeReplaceRequest(argument, on: node, loss)
        let outcome = try await withClient(limit: nil) { try await $0.volumes.reset(request) }
        report(outcome, action: "reset", text: "reset \(outcome.volumeList) on \(outcome.nodeList)")
    }
}

struct VolumesUndelete: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "undelete",
        abstract: "Bring back data from the trash.",
        usage: "sctl [global options] volumes undelete <volume> [--item <id>] [--yes]",
        discussion: """
            The trash keeps data that was deleted, replaced or moved away for a day, if disk space allows. The data becomes the \
            primary, on the node that has it. --yes is needed if the volume still exists, or if the data was not its last primary.

              sctl volumes list --trash
              sctl volumes undelete shop.data
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var argument: VolumeArgument
    @OptionGroup var loss: DataLossOption

    @Option(help: ArgumentHelp("An ITEM of 'volumes list --trash'. Default: the newest data.", valueName: "id"))
    var item: String?

    func run() async throws {
        let request = VolumeUndeleteRequest.with {
            $0.name = argument.volume
            $0.item = item ?? ""
            $0.confirmed = loss.yes
        }
        let outcome = try await withClient(limit: nil) { try await $0.volumes.undelete(request) }
        report(outcome, action: "undeleted", text: "undeleted \(outcome.volumeList) on \(outcome.nodeList)")
    }
}

extension VolumeReplaceRequest {
    fileprivate init(_ argument: VolumeNameArgument, on node: String?, _ loss: DataLossOption) {
        self.init()
        name = argument.name
        self.node = node ?? ""
        confirmed = loss.yes
    }
}
