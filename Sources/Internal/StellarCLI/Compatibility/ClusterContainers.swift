import ArgumentParser
import StellarAPI

struct ClusterContainers: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "containers",
        abstract: "List the containers on all nodes.",
        usage: "sctl [global options] cluster containers [--filter <filter> ...]",
        discussion: """
            Shows containerd's view of each node, and warns about nodes that do not respond. To list replicas, use \
            'sctl ps'.

            EXAMPLES:
              sctl cluster containers --filter 'labels."stellar.io/application"==shop'
            """,
        shouldDisplay: false
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var filter: ContainerFilter

    func run() async throws {
        let response = try await withClient { try await $0.cluster.containers(filters: filter.filter) }
        let sorted = response.containers.sorted { ReplicaName($0.container.id) < ReplicaName($1.container.id) }
        render(sorted) { Self.table(sorted) }
        console.noteMissing(response.missing)
    }

    static func table(_ containers: [ClusterContainer]) -> String {
        var table = Table("ID", "IMAGE", "RUNTIME", "NODE", "STATUS")
        for item in containers {
            table.add(
                item.container.id,
                item.container.image,
                item.container.runtime,
                item.node.id,
                item.container.task.text
            )
        }
        return table.text
    }
}

/// The `--filter` option of the commands that list containers.
struct ContainerFilter: ParsableArguments {
    @Option(
        name: .long,
        help: ArgumentHelp(
            "List only containers that match this containerd filter. Repeat it to match any of several filters.",
            valueName: "filter"
        )
    )
    var filter: [String] = []
}

extension Console {
    /// Warns on stderr about each node whose results are missing.
    func noteMissing(_ nodes: [ClusterNode]) {
        for node in nodes.sorted(by: { $0.id < $1.id }) {
            note("no results from \(node.id) (\(node.statusText)): \(node.reason)".singleLine)
        }
    }
}

extension RuntimeContainer.Task {
    /// The task's status, such as `running (pid 4711)` or `stopped (exit code 1)`. The original Go daemon reports only
    /// a PID.
    var text: String {
        switch status {
        case "": pid == 0 ? "" : "running (pid \(pid))"
        case "stopped": "stopped (exit code \(exitStatus))"
        default: pid == 0 ? status : "\(status) (pid \(pid))"
        }
    }
}
