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
                slot: Slot(id: step.replica, service: step.service),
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
            for slot in step.slot.imagePulls { first[[slot.service.image, slot.service.snapshotter]] = slot }
        }
        return first.values.sorted { ($0.id, $0.service.image) < ($1.id, $1.service.image) }
    }

    package func slots(on node: String) -> [ContainerID] {
        Set(steps.filter { $0.node == node }.map(\.slot.id)).sorted()
    }
}

extension DesiredApp {
    /// This state as the input of a `PlacementPlan`. Held replicas have no node in it.
    var placed: PlacedApp {
        var placed: PlacedApp = PlacedApp(pinned, on: activeAssignment)
        for replica in divergentReplicas() { placed.former[replica.id] = replica.service }
        return placed
    }
}

extension Slot {
    /// One copy of the slot for each image that it needs, because a request to another node names only the service's image.
    package var imagePulls: [Slot] {
        service.requiredImages.map { image in
            var slot = self
            slot.service.image = image
            slot.service.mounts = []
            if image != service.image { slot.service.pullPolicy = nil }
            return slot
        }
    }
}
