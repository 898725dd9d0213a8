import ArgumentParser
import StellarClient
import StellarCore
import Synchronization

struct NodeDrain: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "drain",
        abstract: "Move all replicas off a node.",
        usage: "sctl [global options] node drain <node> [--with-volumes] [--deadline <duration>]",
        discussion: """
            Each replica becomes ready on its new node before the old one stops, unless its service has to stop \
            first. The node gets no new replicas until you run 'sctl node uncordon'. Ctrl-C does not stop the drain, \
            but it cancels a volume move.

            Replicas with volumes move only if you pass --with-volumes. Replicas that are pinned to the node or \
            mount its paths never move, except with read-only system paths such as /proc. If a replica cannot move, \
            the command exits with \
            \(SctlExit.conflict.rawValue). Replicas of global services do not count.

            EXAMPLES:
              sctl node drain node-2
              sctl node drain node-2 --with-volumes
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var argument: NodeArgument

    @Flag(help: "Also move the volumes of running and stopped services. Unused volumes and copies stay.")
    var withVolumes = false

    @Option(
        name: .long,
        help: ArgumentHelp(
            "How long to wait for replicas to move, not counting volume moves. On timeout, the command exits "
                + "with 9 and the moves continue.",
            valueName: "duration"
        )
    )
    var deadline = "10m"

    func validate() throws { _ = try limit }

    private var limit: Duration {
        get throws {
            guard let limit = GoDuration.parse(deadline), limit > .zero else {
                throw ValidationError("--deadline: \"\(deadline)\" is not a duration such as 10m")
            }
            return limit
        }
    }

    func run() async throws {
        let (node, limit) = (try argument.name, try limit)
        let left = try await console.showingProgress { show in
            try await withCluster {
                try await $0.drainNode(node, movingVolumes: withVolumes, timeout: limit, progress: show)
            }
        }
        report(node, "drained", left.isEmpty ? "\(node) is empty" : "\(node) drained, except for global services")
        console.note("Before you turn \(node) off, check that your domains point to other nodes.".singleLine)
    }
}

extension Console {
    /// Runs a drain, a removal or a volume transfer with a handler that prints its events.
    func showingProgress<Result>(
        of body: (@escaping ClusterClient.NodeProgressHandler) async throws -> Result
    ) async throws -> Result {
        let printer = Mutex(VolumeTransferPrinter(console: self))
        defer { printer.withLock { $0.eraseCount() } }
        return try await body { event in
            printer.withLock { $0.eraseCount() }
            switch event {
            case .message(let text): note(text.singleLine)
            case .warning(let text): warn(text)
            case .transfer(let transfer): printer.withLock { $0.print(transfer) }
            case .removed: break
            }
        }
    }
}
