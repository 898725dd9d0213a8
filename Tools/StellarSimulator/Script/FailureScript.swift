import StellarCore

/// A user-written scenario: the nodes, their apps, and a timed list of failures and commands (`sctl simulate --help`).
struct FailureScript: Sendable {
    struct Step: Sendable {
        var time: Duration
        var action: Action
    }

    enum Action: Sendable {
        /// Applies a change to the nodes with the given indices.
        case nodes(NodeChange, [Int])
        /// Sends a command to the node with the given index, or to the first running daemon if the index is nil.
        case command(Command, on: Int?)
        /// Makes a replica's process exit with an error.
        case crash(ContainerID)
    }

    enum NodeChange: String, Sendable, CaseIterable {
        case powerOff = "power_off"
        case powerOn = "power_on"
        case killDaemon = "kill_daemon"
        case startDaemon = "start_daemon"
        /// Partitions the nodes from the rest of the cluster. They can still reach each other.
        case cutOff = "cut_off"
        case reconnect, drain, uncordon
    }

    enum Command: Sendable, CustomStringConvertible {
        case create(App)
        case scale(String, replicas: Int)
        case delete(String)

        var description: String {
            switch self {
            case .create(let app): "create \(app.name)"
            case .scale(let name, let replicas): "scale \(name) to \(replicas)"
            case .delete(let name): "delete \(name)"
            }
        }
    }

    var seed: UInt64 = 1
    var duration = Duration.zero
    var nodes: [Node] = []
    var apps: [App] = []
    /// Images whose processes exit immediately after they start.
    var failingImages: Set<String> = []
    /// The steps, sorted by time.
    var steps: [Step] = []
}
