import StellarCore
package import StellarPlanning
import StellarState

extension OrchestratorContext {
    /// Describes the ports that a move of an app or its data makes public, and those that close in the group that it leaves.
    package func portNotes(moving old: DesiredApp?, to new: DesiredApp) async -> [String] {
        let changes = await portChanges(from: old, to: new)
        return (changes.opened + (old?.group == new.group ? [] : changes.closed)).map(\.message)
    }

    func portChanges(from old: DesiredApp?, to new: DesiredApp?) async -> (opened: [PortChange], closed: [PortChange]) {
        guard let new else { return ([], []) }
        let nodes = store.portNodes(await self.nodes())
        let before = PortExposure(old.map { [$0] } ?? [], nodes: nodes)
        let after = PortExposure([new], nodes: nodes)
        return (after.opened(since: before), after.closed(since: before))
    }

    /// The ports that `new` opens on a node for the first time, and that the node's own firewall drops.
    func firewalledPorts(of new: DesiredApp, since old: DesiredApp?) async -> [PortChange] {
        guard new.publishesPorts else { return [] }
        let nodes: [PortNode] = store.portNodes(await self.nodes())
        let before: PortTable = PortTable(old.map { [$0] } ?? [], nodes: nodes)
        let added: [PortTable.Entry] = PortTable([new], nodes: nodes).added(since: before)
        guard !added.isEmpty else { return [] }
        let dropped: [String: Set<String>] = await environment.firewalled(
            added.map(\.port),
            on: Set(added.flatMap(\.nodes))
        )
        return added.compactMap { entry -> PortChange? in
            let names: [String] = entry.nodes.filter { dropped[$0]?.contains(entry.port.description) == true }.sorted()
            guard !names.isEmpty else { return nil }
            let message: String =
                "port \(entry.port.nodePorts) of \(entry.service) would be open although the firewall of "
                + "\(names.joined(separator: ", ")) drops it, because published ports bypass those rules. "
                + "Remove the port, bind it to 127.0.0.1, or allow it in the firewall"
            return PortChange(service: entry.service, subject: .port(entry.port), nodes: names, message: message)
        }
    }
}
