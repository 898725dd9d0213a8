import ArgumentParser
import StellarAPI
import StellarCore

/// The argument that names a node.
struct NodeArgument: ParsableArguments {
    @Argument(
        help: ArgumentHelp("The node's name, as 'cluster nodes' has it.", valueName: "node"),
        completion: NameCompletion.nodes
    )
    var node: String?

    func validate() throws { _ = try name }

    var name: String {
        get throws {
            guard let node, !node.isEmpty else { throw ValidationError("you must specify a node") }
            return node
        }
    }
}

struct NodeCordon: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "cordon",
        abstract: "Give a node no new replicas. Those that it has stay.",
        usage: "sctl [global options] node cordon <node>"
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var argument: NodeArgument

    func run() async throws {
        let node = try argument.name
        _ = try await withClient { try await $0.cluster.schedule(node, .cordon) }
        report(node, "cordoned")
        console.note("to undo it: sctl node uncordon \(node)")
    }
}

struct NodeUncordon: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "uncordon",
        abstract: "Give a node replicas again, after cordon or drain.",
        usage: "sctl [global options] node uncordon <node>"
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var argument: NodeArgument

    func run() async throws {
        let node = try argument.name
        _ = try await withClient { try await $0.cluster.schedule(node, .uncordon) }
        report(node, "uncordoned")
        console.note("its replicas do not come back by themselves: sctl apps rebalance")
    }
}

struct NodeDrain: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "drain",
        abstract: "Move all replicas of a node to others; then it can be stopped.",
        usage: "sctl [global options] node drain <node> [--deadline <duration>]",
        discussion: """
            Each replica works on its new node before the old one stops, unless its service stops first. Replicas stay whose data is \
            on the node, that their app files pin to it, and those of global services; they are named. The node gets no new \
            replicas until 'sctl node uncordon'. Ctrl-C ends the command, not the moves.
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var argument: NodeArgument

    @Option(name: .long, help: ArgumentHelp("How long to wait for the replicas.", valueName: "duration"))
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
        let (node, end, console) = (try argument.name, ContinuousClock.now + (try limit), console)
        let left = try await withClient { client in
            var (state, shown) = (try await client.cluster.schedule(node, .drain), Set<String>())
            while state.replicas.contains(where: \.staysBecause.isEmpty), .now < end {
                for replica in state.replicas where !replica.target.isEmpty && shown.insert(replica.id).inserted {
                    console.note("\(replica.id) goes to \(replica.target)".singleLine)
                }
                try await Task.sleep(for: .milliseconds(500))
                state = try await client.cluster.schedule(node, .none)
            }
            return state.replicas
        }
        for replica in left where !replica.staysBecause.isEmpty {
            console.note("\(replica.id) stays: \(replica.staysBecause)".singleLine)
        }
        let late = left.filter(\.staysBecause.isEmpty)
        guard late.isEmpty else {
            let reasons = late.map { replica in
                let place = replica.target.isEmpty ? "" : " to \(replica.target)"
                return "\(replica.id) has not moved\(place)\(replica.status.isEmpty ? "" : ": \(replica.status)")"
                    .singleLine
            }
            throw Failure(reasons + ["\(node) is not empty yet; the moves go on"], status: .notRunning)
        }
        report(
            node,
            "drained",
            left.isEmpty ? "\(node) is empty" : "\(node) drained, except for \(left.count) replicas"
        )
    }
}
