import StellarAPI
import StellarCore

/// Tells the user what will run on a node that has just joined.
struct PlacementAdvice {
    let command: any Verb
    let context: SavedContext
    let hosts: ClusterHosts

    /// Waits until a new node has chosen its group, and says what will run on it.
    func explain(_ name: String) async throws {
        var groups: [String: String] = [:]
        for _ in 0..<60 {
            try await hosts.refresh()
            for node in hosts.nodes { groups[node.id] = Labels(node.labels).group }
            guard groups[name] == NodeGroups.pending else { break }
            try await Task.sleep(for: .seconds(1))
        }
        for line in Self.notes(for: name, groups: groups) { command.console.note(line.singleLine) }
        let apps: [ApplicationApp] = try await command.withClient(context.endpoint()) {
            try await $0.application.list()
        }
        let copied: [ApplicationApp] = apps.filter { app in
            app.replicas.contains { service in
                guard let group = groups[service.node], group != groups[name] else { return false }
                return (service.decodedSpec?.standby?.copies ?? 0) >= groups.values.count(where: { $0 == group })
            }
        }
        for app in copied {
            command.console.note(
                "\(name) may get standby copies of \(app.name), whose group has too few nodes for them."
                    .singleLine
            )
        }
    }

    /// - Parameter groups: The group of each node.
    private static func notes(for node: String, groups: [String: String]) -> [String] {
        guard let own = groups[node], let first = NodeGroups.ranked(Array(groups.values)).first else { return [] }
        let members: String = groups.filter { $0.value == first }.keys.sorted().joined(separator: ", ")
        let start: String = "New apps run in the group \(first) (\(members))."
        func label(_ group: String) -> Remedy { Remedy("node", "label", node, "\(NodeGroups.label)=\(group)") }
        guard own != first else {
            return [
                "\(node) can now get new replicas and global services. To move running replicas there: \(Remedy("node", "rebalance"))"
            ]
        }
        return [
            "\(start) \(node) is in the group \(own), so it gets only services that ask for it.",
            "To run a service there, give it \"x-stellar: {node: \(node)}\". To let all apps use it: \(label(first))",
        ]
    }
}
