import ArgumentParser
import StellarAPI
import StellarCore
import StellarPlatform
import SwiftProtobuf

struct VolumesList: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "list",
        abstract: "List the volumes of all nodes.",
        usage: "sctl [global options] volumes list [--size] [<name> ...]",
        discussion: """
            USE is 'used' for a volume that a replica has now, 'copy' for one whose replica uses that of another node, 'stopped' for \
            one whose service has no such replica now, and 'unused' for one that no app has. \
            A volume whose name begins with _ is for a folder that the image declares as a volume; it is deleted with its service.
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Flag(help: "Measure them, which takes time.")
    var size = false

    @Argument(
        help: ArgumentHelp("Only those of an app, a service or a replica.", valueName: "name"),
        completion: NameCompletion.replicas
    )
    var names: [String] = []

    func run() async throws {
        let request = VolumeListRequest.with { ($0.names, $0.measure) = (names, size) }
        let response = try await withClient(limit: size ? nil : Connection.answerLimit) {
            try await $0.volumes.list(request)
        }
        switch globals.output {
        case .table: console.writeOut(Self.table(response.volumes, now: Int64(time(nil)), size: size))
        case .json: console.print(response.volumes.jsonText)
        }
        for node in response.missing { console.note("not measured: \(node.singleLine)") }
    }

    /// - Parameter now: seconds since 1970.
    static func table(_ volumes: [VolumeVolume], now: Int64, size: Bool) -> String {
        var table = Table(["VOLUME", "NODE", "USE", "CREATED"] + (size ? ["SIZE"] : []), minimumWidth: 8)
        for volume in volumes {
            let bytes = volume.hasSize ? HumanSize.format(volume.size) : "?"
            table.add(
                [volume.id, volume.node, volume.use.word, volume.createdAt.ago(now: now)] + (size ? [bytes] : [])
            )
        }
        return table.text
    }
}

struct VolumesInspect: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "inspect",
        abstract: "Show one volume, with its size, on each node that has it.",
        usage: "sctl [global options] volumes inspect <volume>"
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var argument: VolumeArgument

    func run() async throws {
        let request = VolumeListRequest.with { ($0.names, $0.measure) = ([argument.volume], true) }
        let response = try await withClient(limit: nil) { try await $0.volumes.list(request) }
        guard !response.volumes.isEmpty else {
            throw Failure("there is no volume \(argument.volume) (see: sctl volumes list)", status: .notFound)
        }
        switch globals.output {
        case .table: console.writeOut(response.volumes.map { $0.text(now: Int64(time(nil))) }.joined(separator: "\n"))
        case .json: console.print(response.volumes.jsonText)
        }
        for node in response.missing { console.note("not measured: \(node.singleLine)") }
    }
}

extension VolumeVolume {
    fileprivate func text(now: Int64) -> String {
        var lines = ["volume     \(id)", "node       \(node)", "use        \(use.word)"]
        lines.append("created    \(createdAt.ago(now: now))")
        lines.append("last used  \(hasUsedAt ? usedAt.ago(now: now) : "never")")
        if hasSize { lines.append("size       \(HumanSize.format(size))") }
        return lines.map { $0.singleLine + "\n" }.joined()
    }
}
