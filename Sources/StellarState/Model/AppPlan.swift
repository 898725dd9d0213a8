package import StellarCore

/// The steps of all nodes from an app as it is to the app as it should be.
package struct AppPlan: Sendable, Hashable {
    package typealias Action = PlacementPlan.Action

    package struct Step: Sendable, Hashable {
        package var slot: Slot
        package var node: String
        package var action: Action
        /// The node of the slot before, if that is another node.
        package var from: String?
    }

    /// By slot; the removal of a slot that moves comes before its creation.
    package private(set) var steps: [Step]

    package init(from old: DesiredApp?, to new: DesiredApp?) {
        let plan = PlacementPlan(from: old?.placed, to: new?.placed)
        steps = plan.steps.map { step in
            Step(
                slot: Slot(id: step.slot, service: step.service),
                node: step.node,
                action: step.action,
                from: step.source
            )
        }
    }

    /// All nodes that have a part in it, by name.
    package var nodes: [String] { Set(steps.map(\.node)).sorted() }

    /// What is new on a node: its images have to be there. One slot for each image.
    package func images(on node: String) -> [Slot] {
        var first: [[String]: Slot] = [:]
        for step in steps.reversed() where step.node == node && (step.action == .create || step.action == .replace) {
            first[[step.slot.service.image, step.slot.service.snapshotter]] = step.slot
        }
        return first.values.sorted { $0.id < $1.id }
    }

    package func slots(on node: String) -> [ContainerID] {
        Set(steps.filter { $0.node == node }.map(\.slot.id)).sorted()
    }
}
