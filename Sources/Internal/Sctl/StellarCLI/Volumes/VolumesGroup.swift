import ArgumentParser
import StellarAPI
import StellarClient

struct VolumesGroup: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "volumes",
        abstract: "List, move, back up and recover volumes.",
        discussion: """
            A volume is a directory that outlives containers and apps. It is named APP.VOLUME, such as shop.data, or \
            APP.SERVICE.REPLICA.VOLUME if it belongs to one replica. One node stores the volume's primary, and \
            replicas that use the volume run on that node. Other nodes can store standby copies.
            """,
        subcommands: [
            VolumesList.self, VolumesCreate.self, VolumesRename.self, VolumesDelete.self,
            VolumesUndelete.self, VolumesPrune.self, VolumesCopy.self, VolumesMove.self, VolumesPromote.self,
            VolumesReset.self, VolumesExport.self, VolumesImport.self,
        ],
        aliases: ["volume"]
    )
}

/// The argument for commands that need the volume's own name.
struct VolumeArgument: ParsableArguments {
    @Argument(
        help: ArgumentHelp("The volume, such as shop.data, or data in its project's directory.", valueName: "volume"),
        completion: NameCompletion.volumes
    )
    var volume: String

    @OptionGroup var project: ProjectOption
}

/// The argument for commands that also find a volume by its app, service or replica.
struct VolumeNameArgument: ParsableArguments {
    @Argument(
        help: ArgumentHelp("The volume, or the app, service or replica that uses it.", valueName: "name"),
        completion: NameCompletion.volumes
    )
    var name: String

    @OptionGroup var project: ProjectOption
}

extension VolumeChange {
    var volumeList: String { volumes.joined(separator: ", ") }
    var nodeList: String { nodes.joined(separator: ", ") }
}

extension Verb {
    /// Prints the result of a volume command, with its notes on stderr.
    func report(_ outcome: VolumeChange, action: String, text: String) {
        for volume in outcome.volumes where globals.output == .json { report(volume, action) }
        if globals.output == .table { console.show(text.singleLine + "\n") }
        for note in outcome.notes { console.note(note.singleLine) }
    }
}

extension Console {
    /// Prints why replicas are waiting for their volumes, and how to recover. Shared volumes are listed once.
    func noteVolumeProblems(of replicas: [RuntimeReplica]) {
        for problem in Set(replicas.flatMap(\.status.volumeProblems)).sorted() { note(problem.singleLine) }
    }
}
