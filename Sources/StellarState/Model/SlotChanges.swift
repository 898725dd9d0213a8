package import StellarCore

/// What changes on one node from an app as it is to the app as it should be.
package struct SlotChanges: Sendable, Hashable {
    /// What the node writes into its journal before it does its part.
    package private(set) var operations: [ContainerID: SlotOperation] = [:]
    /// The slots that get a new container, by id.
    package private(set) var made: [Slot] = []

    package init(from old: DesiredApp?, to new: DesiredApp?, on node: String) {
        for step in PlacementPlan(from: old?.placed(on: node), to: new?.placed(on: node)).steps {
            switch step.action {
            case .create: operations[step.slot] = .create
            case .replace: operations[step.slot] = .replace
            case .remove: operations[step.slot] = .delete
            case .keep: continue
            }
            if step.action != .remove { made.append(Slot(id: step.slot, service: step.service)) }
        }
    }
}

extension DesiredApp {
    /// The part of the app that a node should run now. Of a replica that moves, that may be two nodes, or none.
    fileprivate func placed(on node: String) -> PlacedApp {
        var placed = placed
        placed.assignment = Assignment()
        for id in ids(on: node) { placed.assignment[id] = node }
        return placed
    }
}
