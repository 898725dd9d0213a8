import StellarCore
import StellarPlanning

extension DesiredApp {
    /// Lets the new replicas of global services take the numbers, and so the data, of those whose nodes are gone.
    ///
    /// - Parameters:
    ///   - previous: the nodes at the time of the backup.
    ///   - saved: the replicas that have a volume or a dump in the backup. They come first.
    ///   - offline: the nodes that may return, and keep their replicas' numbers.
    mutating func inheritGlobalReplicas(of previous: Assignment, saved: Set<ContainerID>, offline: Set<String>) {
        // Ordering by node keeps the replicas of one node together.
        let nodesWithData: Set<String> = Set(saved.compactMap { previous[$0] })
        func rank(_ node: String) -> (Int, String) { (nodesWithData.contains(node) ? 0 : 1, node) }
        for service in app.services where service.isGlobal {
            let orphans: [ContainerID] = previous.entries.filter {
                $0.slot.service == service.name && assignment[$0.slot] == nil && !offline.contains($0.node)
            }.sorted { rank($0.node) < rank($1.node) }.map(\.slot)
            let heirs: [(slot: ContainerID, node: String)] = assignment.entries.filter {
                $0.slot.service == service.name && previous[$0.slot] == nil
            }.sorted { $0.node < $1.node }
            for (orphan, heir) in zip(orphans, heirs) {
                assignment[heir.slot] = nil
                assignment[orphan] = heir.node
            }
        }
    }
}
