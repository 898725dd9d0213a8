package import StellarCore

/// The steps that take an app from one desired state to another, on all nodes.
package struct AppPlan: Sendable, Hashable {
    package typealias Action = PlacementPlan.Action

    package struct Step: Sendable, Hashable {
        package var slot: Slot
        package var node: String
        package var action: Action
        /// The replica's previous node, if it moves.
        package var from: String?
    }

    /// The plan's steps, sorted by replica. For a replica that moves, the removal comes before the creation.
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

    /// The nodes that have a step in this plan, sorted by name.
    package var nodes: [String] { Set(steps.map(\.node)).sorted() }

    /// The images that `node` needs for the containers it creates or replaces. Each image is represented by one replica that
    /// uses it.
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
