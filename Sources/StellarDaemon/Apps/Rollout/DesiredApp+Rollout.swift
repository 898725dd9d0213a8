import StellarCore
import StellarState

// The way of an app from one form to another: pure functions of what should run.
extension DesiredApp {
    /// The beginning of the way from what should run so far to this app: replicas that need another process for it go on as
    /// they are. Everything else is as this app says.
    ///
    /// - Returns: the same app where no replica needs another process.
    func rollout(from previous: DesiredApp) -> DesiredApp {
        let plan = AppPlan(from: previous, to: self)
        let changing = plan.steps.filter { $0.action == .replace || $0.from != nil }
        guard !changing.isEmpty else { return self }
        let services = Set(changing.map(\.slot.id.service))
        var (started, old) = (self, Set(changing.map(\.slot.id)))
        for (slot, _) in assignment.entries where services.contains(slot.service) { started.assignment[slot] = nil }
        let (before, after) = (previous.placed, placed)
        var hashes: [String: SpecificationHash] = [:]
        for (slot, node) in previous.assignment.entries where services.contains(slot.service) {
            started.assignment[slot] = node
            guard let former = before.service(of: slot), let service = after.app.service(named: slot.service) else {
                continue
            }
            let hash = hashes[slot.service] ?? SpecificationHash(of: service)
            hashes[slot.service] = hash
            if SpecificationHash(of: former) != hash { old.insert(slot) }
        }
        started.rollout = Rollout(former: previous.forms(of: old))
        return started
    }

    /// The forms that replicas have, the one to go back to first.
    private func forms(of slots: Set<ContainerID>) -> [Rollout.Form] {
        let earlier = (rollout?.former ?? []).map { form in
            var form = form
            form.slots.formIntersection(slots)
            return form
        }
        let own = Rollout.Form(
            app: app,
            images: images,
            slots: earlier.reduce(into: slots) { $0.subtract($1.slots) }
        )
        var forms = [own] + earlier
        // A form that was still on its way never worked as a whole.
        if rollout != nil, rollbackReason.isEmpty { forms.swapAt(0, 1) }
        return [forms[0]] + forms.dropFirst().filter { !$0.slots.isEmpty }
    }

    /// The app once all its replicas have the new form: their nodes need its images. Not all old replicas are replaced where
    /// they are; but where some are, it may be any.
    var rolledOut: DesiredApp {
        guard let rollout else { return self }
        var last = self
        last.rollout = nil
        for (service, slots) in Dictionary(grouping: rollout.slots, by: \.service) {
            let count = assignment.entries.count { $0.slot.service == service }
            guard let service = app.service(named: service), count - slots.count >= service.replicas else { continue }
            for slot in slots { last.assignment[slot] = nil }
        }
        return last
    }

    /// The app after the next turn; without a rollout where nothing is left to do.
    ///
    /// - Parameter broken: Replicas that do not work; they change first.
    /// - Throws: `PlacementErrors`.
    func next(_ input: PlacementInput, broken: Set<ContainerID> = []) throws -> DesiredApp {
        do {
            return try next(input, broken, addsReplicas: true)
        } catch is PlacementErrors {
            // No node has room for one more replica: they change where they are.
            return try next(input, broken, addsReplicas: false)
        }
    }

    private func next(_ input: PlacementInput, _ broken: Set<ContainerID>, addsReplicas: Bool) throws -> DesiredApp {
        var next = self
        while var rollout = next.rollout {
            let old = rollout.slots
            guard !old.isEmpty else {
                next.rollout = nil
                break
            }
            let available = input.cordoned.union(input.nodes.map(\.id))
            let services = Set(old.map(\.service))
            var (numbers, startsNothing) = ([String: [Int]](), true)
            for (service, slots) in Dictionary(grouping: next.assignment.entries, by: \.slot.service)
            where services.contains(service) {
                guard let service = next.app.service(named: service) else { continue }
                var replicas = RolloutBatch.Replicas(slots, old: old, broken: broken, available: available)
                replicas.hasNodeInTrouble = slots.contains {
                    input.responding.contains($0.node) && !available.contains($0.node)
                }
                if !startsFirst(service) { replicas.lost = [] }
                let turn = RolloutBatch(service, replicas, startsFirst: addsReplicas && startsFirst(service))
                numbers[service.name] = turn.numbers(of: slots.map(\.slot))
                rollout.release(turn.replaced + turn.removed)
                startsNothing = startsNothing && turn.startsNothing
            }
            // Other nodes write records, too: former replicas that are nowhere would never change.
            guard rollout != next.rollout || !startsNothing else {
                next.rollout = nil
                break
            }
            next.rollout = rollout
            next.assignment = try next.placement(of: numbers, input)
            guard startsNothing else { break }
        }
        return next
    }

    /// Whether a new replica of a service can start before an old one stops: its id must not be too long.
    private func startsFirst(_ service: Service) -> Bool {
        let last = ContainerID(
            app: app.name,
            service: service.name,
            replica: service.replicas + service.update.maxParallel
        )
        guard !imagesWithVolumes.contains(pinned.service(named: service.name)?.image ?? "") else { return false }
        return service.startsFirst && last.description.utf8.count <= ContainerID.maximumLength
    }

    /// Places the replicas of the services that change. Those that still have a former form stay where they are.
    private func placement(of numbers: [String: [Int]], _ input: PlacementInput) throws -> Assignment {
        var changing = app
        changing.services = app.services.filter { numbers[$0.name] != nil }
        var input = input
        input.before = rollout?.former.first?.app
        for (slot, node) in assignment.entries where numbers[slot.service] == nil {
            if let service = app.service(named: slot.service) { input.load?[node, default: NodeLoad()].add(service) }
        }
        let placed = try Placement.assign(changing, to: input, keeping: assignment, replicas: numbers)
        let former = rollout?.slots ?? []
        var result = placed
        for (slot, node) in assignment.entries where numbers[slot.service] == nil || former.contains(slot) {
            result[slot] = node
        }
        return result
    }

    /// The way back to the form from before.
    ///
    /// - Throws: `PlacementErrors`.
    func rollback(_ input: PlacementInput, broken: Set<ContainerID>, because reason: String) throws -> DesiredApp {
        guard let good = rollout?.former.first else { return self }
        var target = self
        (target.app, target.images, target.rollout, target.rollbackReason) = (good.app, good.images, nil, reason)
        target.assignment = try Placement.assign(good.app, to: input, keeping: assignment)
        return try target.rollout(from: self).next(input, broken: broken)
    }

    func paused(because reason: String) -> DesiredApp {
        var paused = self
        paused.rollout?.set(.paused, because: reason)
        return paused
    }
}

extension RolloutBatch.Replicas {
    init(
        _ slots: [(slot: ContainerID, node: String)],
        old: Set<ContainerID>,
        broken: Set<ContainerID>,
        available: Set<String>
    ) {
        self.init()
        // The last old ones are removed: they should be where there are most.
        let counts = Dictionary(slots.map { ($0.node, 1) }, uniquingKeysWith: +)
        let order = slots.sorted { left, right in
            let ranks = [left, right].map { slot in
                (broken.contains(slot.slot) ? 0 : 1, counts[slot.node] ?? 0, -slot.slot.replica)
            }
            return ranks[0] < ranks[1]
        }
        for (slot, node) in order {
            if !old.contains(slot) {
                new.append(slot)
                if !available.contains(node) { lost.append(slot) }
            } else if available.contains(node) {
                self.old.append(slot)
            } else {
                unavailable.append(slot)
            }
        }
    }
}

extension RolloutBatch {
    /// The numbers of a service's replicas after the turn: new ones get the lowest that are free.
    fileprivate func numbers(of slots: [ContainerID]) -> [Int] {
        let taken = Set(slots.map(\.replica))
        var numbers = taken.subtracting(removed.map(\.replica))
        var (next, missing) = (0, added)
        while missing > 0 {
            if !taken.contains(next) {
                numbers.insert(next)
                missing -= 1
            }
            next += 1
        }
        return numbers.sorted()
    }
}
