import ArgumentParser
import StellarAPI

struct VolumesGroup: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "volumes",
        abstract: "List, move, back up and recover volumes.",
        discussion: """
            A volume is a directory that outlives containers and apps. It is named APP.VOLUME, such as shop.data, or \
            APP.SERVICE.REPLICA.VOLUME if it belongs to one replica. One node has its primary, and the replicas that use it run \
            there. Other nodes can have copies.
            """,
        subcommands: [
            VolumesList.self, VolumesInspect.self, VolumesCreate.self, VolumesRename.self, VolumesDelete.self,
            VolumesUndelete.self, VolumesPrune.self, VolumesCopy.self, VolumesMove.self, VolumesPromote.self,
            VolumesReset.self, VolumesBackup.self, VolumesRestore.self,
        ],
        aliases: ["volume"]
    )
}

/// The argument for commands that need the full name of a volume.
struct VolumeArgument: ParsableArguments {
    @Argument(
        help: ArgumentHelp("The full name of the volume, such as shop.data.", valueName: "volume"),
        completion: NameCompletion.volumes
    )
    var volume: String
}

/// The argument for commands that also find a volume by its app, service or replica.
struct VolumeNameArgument: ParsableArguments {
    @Argument(
        help: ArgumentHelp("A volume, or the app, service or replica that has it.", valueName: "name"),
        completion: NameCompletion.volumes
    )
    var name: String
}

/// The flag of the commands that deploy a spec.
struct EmptyVolumesOption: ParsableArguments {
    @Flag(help: "Start on empty data although an existing volume, or subpath, would no longer be used.")
    var allowEmptyVolumes = false
}

extension VolumeOutcome {
    var volumeList: String { volumes.joined(separator: ", ") }
    var nodeList: String { nodes.joined(separator: ", ") }
}

extension Verb {
    /// Prints the result of a volume command, with its notes on stderr.
    func report(_ outcome: VolumeOutcome, action: String, text: String) {
        for volume in outcome.volumes where globals.output == .json { report(volume, action) }
        if globals.output == .table { console.print(text.singleLine) }
        for note in outcome.notes { console.note(note.singleLine) }
    }
}

extension Console {
    /// Says why replicas wait for their volumes, and what the choices are. A volume that several replicas share is named once.
    func noteVolumeProblems(of replicas: [RuntimeService]) {
        for problem in Set(replicas.flatMap(\.status.volumeProblems)).sorted() { note(problem.singleLine) }
    }
}
