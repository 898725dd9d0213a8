import ArgumentParser
import StellarAPI
import SwiftProtobuf

struct VolumesCreate: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "create",
        abstract: "Make an empty volume, which decides where its replica will run.",
        usage: "sctl [global options] volumes create <volume> [--node <node>]",
        discussion:
            "An app file is enough for a volume. This is for one that is to be on a certain node, or to be restored first."
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var argument: VolumeArgument

    @Option(
        name: .long,
        help: ArgumentHelp("The node; the contacted one without it.", valueName: "node"),
        completion: NameCompletion.nodes
    )
    var node: String?

    func run() async throws {
        try await withClient { try await $0.volumes.create(argument.volume, on: node ?? "") }
        report(argument.volume, "created", "created \(argument.volume)")
    }
}

struct VolumesDelete: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "delete",
        abstract: "Delete a volume with its data.",
        usage: "sctl [global options] volumes delete <volume> [--node <node>]"
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var argument: VolumeArgument
    @OptionGroup var place: VolumeNodeOption

    func run() async throws {
        try await withClient(limit: nil) { try await $0.volumes.delete(argument.volume, on: place.node ?? "") }
        report(argument.volume, "deleted", "deleted \(argument.volume)")
    }
}

struct VolumesPrune: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "prune",
        abstract: "Delete all volumes that no app has.",
        usage: "sctl [global options] volumes prune [--yes] [<name> ...]",
        discussion:
            "Without --yes it only lists them. Those of stopped services, and of replicas that a scale removed, stay."
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Flag(help: "Delete them, with their data.")
    var yes = false

    @Argument(
        help: ArgumentHelp("Only those of an app, a service or a replica.", valueName: "name"),
        completion: NameCompletion.replicas
    )
    var names: [String] = []

    func run() async throws {
        let (console, isTable) = (console, globals.output == .table)
        let failures = try await withClient(limit: nil) { client in
            let found = try await client.volumes.list(.with { $0.names = names }).volumes.filter { $0.use == .unused }
            if !isTable { console.print(found.jsonText) }
            var failures: [String] = []
            for volume in found {
                guard yes else {
                    if isTable { console.print("\(volume.id) on \(volume.node)") }
                    continue
                }
                do {
                    try await client.volumes.delete(volume.id, on: volume.node)
                    if isTable { console.print("deleted \(volume.id) on \(volume.node)") }
                } catch {
                    failures.append("\(volume.id) on \(volume.node): \(error)".singleLine)
                }
            }
            if found.isEmpty { console.note("there are no unused volumes") }
            if !yes, !found.isEmpty { console.note("to delete them with their data: sctl volumes prune --yes") }
            return failures
        }
        if !failures.isEmpty { throw Failure(failures, status: .failure) }
    }
}
