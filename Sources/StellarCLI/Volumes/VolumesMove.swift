import ArgumentParser
import StellarAPI
import StellarCore
import SwiftProtobuf

/// The arguments that `volumes copy` and `volumes move` share.
struct VolumeTarget: ParsableArguments {
    @Argument(
        help: ArgumentHelp("APP.SERVICE.REPLICA, or what has one replica.", valueName: "name"),
        completion: NameCompletion.replicas
    )
    var name: String

    @Option(name: .long, help: ArgumentHelp("The node to go to.", valueName: "node"), completion: NameCompletion.nodes)
    var to: String

    fileprivate var request: VolumeCopyRequest { .with { ($0.name, $0.node) = (name, to) } }
}

struct VolumesCopy: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "copy",
        abstract: "Copy the volumes of a replica to another node.",
        usage: "sctl [global options] volumes copy <name> --to <node>",
        discussion: """
            The replica keeps running. Data that it writes during the copy can be missing or incomplete. For an exact copy, run \
            'sctl apps stop' first. Repeat the command to renew the copy. If the replica's node is lost and forgotten, the \
            replica starts with the copy.
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var target: VolumeTarget

    func run() async throws {
        let progress = VolumeProgress(console: console)
        try await withClient(limit: nil) { try await $0.volumes.copy(target.request) { progress.report($0) } }
        report(target.name, "copied", "copied the volumes of \(target.name) to \(target.to)")
    }
}

struct VolumesMove: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "move",
        abstract: "Move a replica with its volumes to another node.",
        usage: "sctl [global options] volumes move <name> --to <node>",
        discussion: """
            The replica stops, its volumes are copied and checked, and it starts on the other node; then the old volumes are \
            deleted. Where anything of it fails, the replica starts again where it was, with its data.

              sctl volumes move shop.db.0 --to ctr-02
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var target: VolumeTarget

    func run() async throws {
        let progress = VolumeProgress(console: console)
        try await withClient(limit: nil) { try await $0.volumes.move(target.request) { progress.report($0) } }
        report(target.name, "moved", "\(target.name) runs on \(target.to)")
    }
}

/// Prints a line for each step of a volume copy. On a terminal, it also shows the number of bytes copied so far.
private struct VolumeProgress {
    var console: Console

    func report(_ response: VolumeCopyResponse) {
        let size = HumanSize.format(response.bytes)
        switch response.volumeStep {
        case .copying:
            if console.terminalSize() != nil { console.writeError("\r\(response.volume): \(size)\u{1B}[K") }
        case .copied:
            let start = console.terminalSize() == nil ? "" : "\r\u{1B}[K"
            console.note("\(start)\(response.volume): copied \(size)")
        default: console.note(response.step)
        }
    }
}
