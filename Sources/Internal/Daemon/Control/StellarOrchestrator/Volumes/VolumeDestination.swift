import StellarCore
import StellarPlanning
import StellarState
import StellarSystem

/// Chooses the node for a group of volumes, and for the replicas that use them.
struct VolumeDestination {
    private let volumes: [VolumeID]
    /// nil if the volumes' app is not deployed.
    private let desired: DesiredApp?
    private let slots: [Slot]
    private let finder: VolumeFinder

    init(of volumes: [VolumeID], in desired: DesiredApp?, finder: VolumeFinder) {
        self.volumes = volumes
        self.desired = desired
        self.finder = finder
        slots = desired?.slots(using: volumes) ?? []
    }

    private var context: OrchestratorContext { finder.context }

    /// - Parameters:
    ///   - requested: the node that the user has named, which overrides the app file's constraints.
    ///   - leaving: the nodes that have the volumes now.
    func choose(_ requested: String?, leaving: Set<String>) async throws -> NodeView {
        if let requested {
            _ = try await context.availableNode(requested)
            try await finder.checkSite(of: volumes[0], allows: requested)
        }
        let nodes: [NodeView] = await context.nodes()
        var input: PlacementInput = await candidates(among: nodes, staysAtSite: requested == nil)
        let reason: String? = requested.flatMap { input.reasons[$0] }
        input.markUnavailable { node in requested.map { $0 != node.id } ?? leaving.contains(node.id) }
        let groups: Set<String> = Set(nodes.filter { leaving.contains($0.id) }.map(\.labels.group))
        let best: Node? = bestNode(in: input, preferring: groups, isRequested: requested != nil)
        if let view = nodes.first(where: { $0.id == best?.id }) { return view }

        let replicas: String = slots.map(\.id.description).joined(separator: ", ")
        if let requested { throw AppError(.failedPrecondition, reason ?? "\(requested) has no room for \(replicas)") }
        let problem: String = replicas.isEmpty ? "is available for volume \(volumes[0])" : "can run \(replicas)"
        throw AppError(
            .failedPrecondition,
            input.nodes.allSatisfy { groups.contains($0.group) }
                ? "no other node \(problem)"
                : "no other node of the same group \(problem); to leave the group: \(Remedy("volumes", "move", volumes[0], "--to", "NODE"))"
        )
    }

    /// The nodes that take replicas, and can run the images of the volumes' services.
    private func candidates(among nodes: [NodeView], staysAtSite: Bool) async -> PlacementInput {
        var input: PlacementInput = await context.scheduler.input(moving: desired?.app.name ?? "", nodes: nodes)
        if staysAtSite, let site = context.cache.site(of: volumes[0].app, among: nodes) {
            input.markUnavailable { !site.contains($0.id) }
        }
        for node in input.nodes where desired?.canRun(servicesUsing: volumes, on: node) == false {
            input.reasons[node.id] =
                "the services that use volume \(volumes[0]) have no image for the CPU of \(node.id)"
            input.markUnavailable { $0.id == node.id }
        }
        return input
    }

    /// Prefers a node of the same group, then one with the app's other single replicas, then the one with the fewest replicas.
    private func bestNode(in input: PlacementInput, preferring groups: Set<String>, isRequested: Bool) -> Node? {
        // A stopped service has no slots, but must be able to start on the new node.
        let services: [Service] = isRequested ? [] : volumes.flatMap { desired?.app.services(using: $0) ?? [] }
        let allowed: [Node] = services.reduce(input.nodes) {
            Placement.candidates(for: $1, among: $0, in: desired?.group)
        }
        let fits: [Node] = allowed.filter {
            desired?.fit(slots, on: $0, input, ignoringConstraints: isRequested) ?? true
        }
        let isSingle: Bool = services.allSatisfy { $0.replicas <= 1 }
        func rank(_ node: Node) -> (Int, Int, Int, String) {
            let companions: Int = isSingle ? desired?.singleServices(on: node.id).count ?? 0 : 0
            return (groups.contains(node.group) ? 0 : 1, -companions, input.load?[node.id]?.replicas ?? 0, node.id)
        }
        // A volume that no service uses stays in its group too.
        return fits.filter { isRequested || !services.isEmpty || groups.contains($0.group) }.min { rank($0) < rank($1) }
    }
}

extension DesiredApp {
    /// Whether a node has room for these replicas of the app, in addition to the others that it runs.
    fileprivate func fit(_ slots: [Slot], on node: Node, _ input: PlacementInput, ignoringConstraints: Bool) -> Bool {
        var input = input
        input.markUnavailable { $0.id != node.id }
        input.homes = [:]
        input.ignoresGroups = ignoringConstraints
        var trial = self
        for slot in slots { trial.assignment[slot.id] = nil }
        return slots.allSatisfy { slot in
            var service = slot.service
            service.volumes = []
            service.mounts = []
            if ignoringConstraints {
                service.node = nil
                service.placementPreference?.nodeIDs = []
                service.placementPreference?.labels = [:]
            }
            trial.assignment[slot.id] = trial.nodes(for: [slot.id], of: service, input)[slot.id]
            return trial.assignment[slot.id] == node.id
        }
    }
}
