package import StellarCore

// Chooses the moves of `sctl node rebalance`.
extension DesiredApp {
    /// Starts the moves that bring the app together and improve the balance.
    package func rebalanced(_ input: PlacementInput, now: Int64) -> DesiredApp {
        var next = self
        // The balance is computed for single replicas, so those that move together stay.
        let grouped = Set(networkLeaders.flatMap { [$0.key.service, $0.value.service] })
        let movable = app.services.filter { $0.reasonToStay == nil && !grouped.contains($0.name) }
        next.moveTogether(movable.filter { $0.replicas == 1 }, input, now: now)
        for service in movable where service.replicas > 1 {
            // If the service must stop a replica before starting its replacement, move at most `max_parallel` replicas, so
            // that the other replicas keep serving.
            var budget = app.startsFirst(service) ? Int.max : service.update.maxParallel
            while budget > 0, let (id, node) = next.bestMove(of: service, input) {
                next.startMove(of: id, to: node, .rebalanced, now: now, stopsFirst: !app.startsFirst(service))
                budget -= 1
            }
        }
        return next
    }

    /// Places services with one replica afresh, and moves them if the app then needs fewer nodes, or less loaded ones.
    private mutating func moveTogether(_ services: [Service], _ input: PlacementInput, now: Int64) {
        var singles: App = App(name: name, services: services)
        let slots: [Slot] = assignment.entries.compactMap { id, _ in
            singles.service(named: id.service).map { Slot(id: id, service: $0) }
        }
        let numbers: [String: [Int]] = Dictionary(grouping: slots, by: \.id.service).mapValues { $0.map(\.id.replica) }
        singles.services.removeAll { numbers[$0.name] == nil }
        var trial = self
        for slot in slots { trial.assignment[slot.id] = nil }
        let around: PlacementInput = trial.input(placing: Set(numbers.keys), input)
        let placed: Assignment? = try? trial.place(singles, around, keeping: Assignment(), replicas: numbers)
        for slot in slots {
            // Without room in the group, or without its device there, the app stays as it is.
            guard let node = placed?[slot.id],
                node == assignment[slot.id]
                    || input.nodes.contains(where: { $0.id == node && mayRun(slot.service, on: $0) })
            else { return }
            trial.assignment[slot.id] = node
        }
        let outside = Set(input.nodes.filter { $0.group != group }.map(\.id))
        func cost(_ state: DesiredApp) -> (Int, Int, Int) {
            let nodes = slots.compactMap { state.assignment[$0.id] }
            let occupied: [String: Set<String>] = state.assignment.nodesByService
            let needed: Set<String> = Set(state.singleServices.flatMap { occupied[$0.name] ?? [] })
            let own: [String: Int] = Dictionary(state.assignment.entries.map { ($0.node, 1) }, uniquingKeysWith: +)
            let loads: [Int] = nodes.map { own[$0, default: 0] + (input.load?[$0]?.replicas ?? 0) }
            return (needed.count, nodes.count(where: outside.contains), loads.reduce(0, +))
        }
        guard cost(trial) < cost(self) else { return }
        for slot in slots {
            guard let node = trial.assignment[slot.id] else { continue }
            startMove(of: slot.id, to: node, .rebalanced, now: now, stopsFirst: !app.startsFirst(slot.service))
        }
    }

    /// Picks a replica of `service` to move from a busy node, and a less loaded node with room for it. Returns nil if no
    /// move would improve the balance, or bring a replica back into the app's group.
    private func bestMove(of service: Service, _ input: PlacementInput) -> (ContainerID, String)? {
        let settled = assignment.entries.filter { $0.slot.service == service.name && moves[$0.slot]?.isOver ?? true }
        let sources = Dictionary(settled.map { ($0.node, $0.slot) }) { _, last in last }.map { node, id in
            (load: load(of: node, service, input, adding: 0), node: node, id: id)
        }
        for source in sources.sorted(by: { ($0.load.0, $0.load.1, $0.node) > ($1.load.0, $1.load.1, $1.node) }) {
            guard let target = nodes(for: [source.id], of: service, input)[source.id], target != source.node else {
                continue
            }
            let inGroup = (input.nodes + input.unavailable).filter { $0.group == group }.map(\.id)
            let returnsToGroup = service.staysInGroup && inGroup.contains(target) && !inGroup.contains(source.node)
            if returnsToGroup || load(of: target, service, input, adding: 1) < source.load {
                return (source.id, target)
            }
        }
        return nil
    }

    /// The load of `node` as (replicas of `service`, replicas of all apps), with `extra` added to both counts.
    private func load(of node: String, _ service: Service, _ input: PlacementInput, adding extra: Int) -> (Int, Int) {
        let own = assignment.replicas(on: node)
        return (
            own.count { $0.service == service.name } + extra, own.count + (input.load?[node]?.replicas ?? 0) + extra
        )
    }
}
