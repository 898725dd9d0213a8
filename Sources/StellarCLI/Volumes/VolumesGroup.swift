import ArgumentParser

struct VolumesGroup: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "volumes",
        abstract: "Folders in which replicas keep their data.",
        discussion: """
            An app file gives a service volumes. Each replica has its own, such as shop.db.0.data, on the node on which it runs. It \
            stays there when the app is deleted; an app of that name gets it back.
            """,
        subcommands: [
            VolumesList.self, VolumesInspect.self, VolumesCreate.self, VolumesDelete.self, VolumesPrune.self,
            VolumesCopy.self, VolumesMove.self, VolumesBackup.self, VolumesRestore.self,
        ],
        aliases: ["volume"]
    )
}

/// The argument that names one volume.
struct VolumeArgument: ParsableArguments {
    @Argument(
        help: ArgumentHelp("APP.SERVICE.REPLICA.VOLUME, as 'volumes list' has it.", valueName: "volume"),
        completion: NameCompletion.volumes
    )
    var volume: String
}

/// The option that names the node of a volume.
struct VolumeNodeOption: ParsableArguments {
    @Option(
        name: .long,
        help: ArgumentHelp("The node, where several have such a volume.", valueName: "node"),
        completion: NameCompletion.nodes
    )
    var node: String?
}
