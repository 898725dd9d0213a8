package import StellarCore

import enum StellarStore.StoreLimits

// Pure functions that let the batches of a rollout grow.
extension DesiredApp {
    /// The services that are partly updated, and whose batches may grow because they do not state `max_parallel`.
    package var growingServices: [Service] {
        guard let rollout else { return [] }
        return app.services.filter { service in
            service.update.statedMaxParallel == nil && GrownBatch.size(for: service) > 1
                && rollout.stages[service.name] == nil && rollout.isChanging(service.name)
                && !rollout.slots.isSuperset(of: placedReplicas(of: service.name))
        }
    }

    /// The state after the batch that follows one that has passed.
    ///
    /// Grown batches can replace all replicas within seconds. So a service keeps its last old replicas until a new one has been
    /// watched to the end, or a version that crashes early would take it down. The result is this state if nothing else is left.
    ///
    /// - Throws: `PlacementErrors`.
    package func nextBatch(_ input: PlacementInput, given evidence: BatchEvidence) throws -> DesiredApp {
        let services: [Service] = growingServices.filter { startsFirst($0, input) }
        guard let rollout, !services.isEmpty else { return try nextBatch(input) }
        // A replica that never passed its test gets no visitors.
        let failing: Set<ContainerID> = evidence.failing.union(rollout.untested).filter { id in
            services.contains { $0.name == id.service }
        }
        let available: Set<String> = input.cordoned.union(input.nodes.map(\.id))
        var room: BatchRoom = BatchRoom(for: self, input, evidence)
        var next: DesiredApp = self
        var decided: Set<String> = []
        for service in services {
            let slots: [(slot: ContainerID, node: String)] = assignment.entries.filter {
                $0.slot.service == service.name
            }
            let replicas: RolloutBatch.Replicas = RolloutBatch.Replicas(
                slots,
                old: rollout.slots,
                broken: failing,
                available: available
            )
            guard !replicas.old.isEmpty, replicas.lost.isEmpty else { continue }
            if replicas.count - replicas.old.count >= service.replicas {
                if evidence.unwatched.contains(service.name) { decided.insert(service.name) }
            } else if let choices = choices(for: service, replicas, failing: failing, input),
                let batch = GrownBatch(service, choices, room: &room)
            {
                let grown: DesiredApp = next.applying(batch, to: service)
                guard grown.encoded.count <= StoreLimits.value else { continue }
                next = grown
                decided.insert(service.name)
            }
        }
        return try next.nextBatch(input, broken: failing, waitingFor: decided)
    }

    /// What a grown batch of a service can choose from; nil if its batch must not grow.
    private func choices(
        for service: Service,
        _ replicas: RolloutBatch.Replicas,
        failing: Set<ContainerID>,
        _ input: PlacementInput
    ) -> GrownBatch.Choices? {
        let old: [(slot: ContainerID, node: String)] = replicas.old.map { ($0, assignment[$0] ?? "") }
        let homes: Set<String> = Set(old.map(\.node))
        guard replicas.count > service.replicas, homes.isSubset(of: input.nodes.map(\.id)),
            needsOnlyNewContainers(replicas.old, of: service)
        else { return nil }

        // New replicas go to the nodes of the old ones, which have pulled the new image.
        var narrowed: PlacementInput = input
        narrowed.nodes = input.nodes.filter { homes.contains($0.id) }
        narrowed.unavailable += input.nodes.filter { !homes.contains($0.id) }
        let staying: [Int] = (replicas.new + replicas.unavailable).map(\.replica)
        let taken: Set<Int> = Set(staying + replicas.old.map(\.replica))
        let free: [Int] = RolloutBatch.freeNumbers(service.replicas - staying.count, besides: taken)
        guard let planned = try? placement(of: [service.name: (staying + free).sorted()], narrowed) else { return nil }
        let ids: [ContainerID] = free.map { ContainerID(app: name, service: service.name, replica: $0) }

        // A service that is being scaled down keeps its earlier number of replicas until the last batch.
        let needed: Int = max(service.replicas, baseSpec?.service(named: service.name)?.replicas ?? 0)
        return GrownBatch.Choices(
            old: old,
            failing: failing,
            spare: max(1, replicas.count - needed),
            targets: ids.compactMap { planned[$0] },
            freeIDs: ids.filter { !$0.isTemporary && $0.description.utf8.count <= ContainerID.maximumLength }
        )
    }

    /// Whether each of these replicas needs a new container, and has the same placement settings as before.
    private func needsOnlyNewContainers(_ old: [ContainerID], of service: Service) -> Bool {
        let new: SpecificationHash? = pinned.service(named: service.name).map { SpecificationHash(of: $0) }
        return Set(old.compactMap { replica($0)?.service }).allSatisfy {
            SpecificationHash(of: $0) != new && $0.node == service.node
                && $0.placementPreference == service.placementPreference
        }
    }

    private func applying(_ batch: GrownBatch, to service: Service) -> DesiredApp {
        var next: DesiredApp = self
        for slot in batch.removed { next.assignment[slot] = nil }
        for (slot, node) in batch.added { next.assignment[slot] = node }
        next.rollout?.release(batch.replaced + batch.removed)
        next.rollout?.untested.subtract(batch.removed)
        if service.isExposed { next.rollout?.untested.formUnion(batch.replaced + batch.added.map(\.slot)) }
        return next
    }
}
