import StellarCore

/// What a person wants to try: nodes, the apps that run on them, and what happens when (Docs/Simulating.md).
struct FailureScript: Sendable {
    struct Step: Sendable {
        var time: Duration
        var action: Action
    }

    enum Action: Sendable {
        /// With the numbers of the nodes.
        case nodes(NodeChange, [Int])
        /// With the number of the node that takes it; nil is the first one whose daemon runs.
        case command(Command, on: Int?)
        /// The process of a replica ends.
        case crash(ContainerID)
    }

    enum NodeChange: String, Sendable, CaseIterable {
        case powerOff = "power_off"
        case powerOn = "power_on"
        case killDaemon = "kill_daemon"
        case startDaemon = "start_daemon"
        /// They reach each other, and no other node.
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
    /// Their processes end at once.
    var failingImages: Set<String> = []
    /// In the order of their times.
    var steps: [Step] = []
}
