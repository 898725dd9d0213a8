import ArgumentParser
import StellarClient
import StellarCore

struct VolumesCopy: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "copy",
        abstract: "Create or update a copy of a volume on another node.",
        usage: "sctl [global options] volumes copy <name> --to <node>",
        discussion: """
            Replicas keep running, and are frozen for at most "max_freeze" (2s by default). The copy is crash-consistent, \
            like a disk after a power failure. Replicas do not use it until you run 'sctl volumes promote'. To keep \
            copies up to date automatically, set "standby" in the app file.

            EXAMPLES:
              sctl volumes copy shop.data --to node-2
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var argument: VolumeNameArgument

    @Option(help: ArgumentHelp("The node to copy the volume to.", valueName: "node"), completion: NameCompletion.nodes)
    var to: String

    func run() async throws {
        let name = try await resolver(argument.project).volume(argument.name, for: .change)
        let outcome = try await console.showingProgress { show in
            try await withCluster { try await $0.copyVolume(name, to: to) { await show(.transfer($0)) } }
        }
        report(outcome, action: "copied", text: "copied \(outcome.volumeList) to \(outcome.nodeList)")
    }
}

struct VolumesMove: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "move",
        abstract: "Move a volume and its replicas to another node.",
        usage: "sctl [global options] volumes move <name> [--to <node>]",
        discussion: """
            Stellar copies the data while the replicas run. It then stops them, sends the last changes, and starts \
            them on the new node. If the move fails before that node has all of the data, the replicas restart on the \
            old node. Volumes that must be on the same node move together.

            EXAMPLES:
              sctl volumes move shop.data --to node-2
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var argument: VolumeNameArgument

    @Option(
        help: ArgumentHelp(
            "The node to move to. Required if the service also has bind mounts, which do not move. (default: "
                + "chosen by the scheduler)",
            valueName: "node"
        ),
        completion: NameCompletion.nodes
    )
    var to: String?

    @Flag(help: "Move even if that makes a port public, or changes the app's group.")
    var yes = false

    func run() async throws {
        let name = try await resolver(argument.project).volume(argument.name, for: .change)
        let outcome = try await console.showingProgress { show in
            try await withCluster {
                try await $0.moveVolume(name, to: to, acceptingRisks: yes) { await show(.transfer($0)) }
            }
        }
        report(outcome, action: "moved", text: "moved \(outcome.volumeList) to \(outcome.nodeList)")
    }
}

/// Prints a line for each step of a copy or move. On a terminal, it also shows the number of bytes sent so far.
struct VolumeTransferPrinter {
    private let console: Console
    /// The step and volume of the last line.
    private var current: [String] = []
    /// Whether the cursor is at the end of a byte count.
    private var isCounting = false

    init(console: Console) { self.console = console }

    mutating func print(_ transfer: VolumeTransfer) {
        eraseCount()
        let (step, volume) = (transfer.step.rawValue, transfer.volume ?? "")
        let size = HumanSize.format(transfer.sentBytes)
        if current != [step, volume] {
            current = [step, volume]
            let line =
                switch transfer.step {
                case .pulling: "pulling images"
                case .copying: "\(volume): copying"
                case .stopping: "stopping replicas"
                case .finishing: "\(volume): sending the last changes"
                case .copied: "\(volume): copied \(size)"
                case .starting: "starting replicas"
                }
            console.note(line.singleLine)
        } else if console.terminalSize() != nil {
            console.writeError("\(size) sent")
            isCounting = true
        }
    }

    mutating func eraseCount() {
        if isCounting { console.writeError("\r\u{1B}[K") }
        isCounting = false
    }
}
