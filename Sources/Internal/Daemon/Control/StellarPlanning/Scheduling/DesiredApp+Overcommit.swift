package import StellarCore

extension DesiredApp {
    /// A warning for each node on which this app has memory limits, if the limits of all apps exceed the node's memory.
    /// A command that does not raise the app's limits gets no warning.
    package func overcommitWarnings(
        since previous: DesiredApp?,
        among apps: [DesiredApp],
        capacity: (String) -> NodeCapacity?
    ) -> [String] {
        let own = memoryLimits
        func total(_ limits: [(node: String, bytes: UInt64)]) -> Double { limits.reduce(0) { $0 + Double($1.bytes) } }
        guard total(own) > total(previous?.memoryLimits ?? []) else { return [] }
        let all = own + apps.filter { $0.app.name != app.name }.flatMap { $0.memoryLimits }
        let sums = [String: UInt64](all.map { ($0.node, $0.bytes) }) { sum, bytes in sum + min(bytes, UInt64.max - sum)
        }
        return Set(own.map { $0.node }).sorted().compactMap { node -> String? in
            guard let memory = capacity(node)?.memory, let sum = sums[node], sum > memory else { return nil }
            return "the memory limits on \(node) add up to \(HumanSize.format(sum)), but it has "
                + "\(HumanSize.format(memory)) for containers; if that runs out, the kernel kills one of their processes"
        }
    }

    /// Refuses to raise a node's reservations above its memory. Placement misses this for replicas that have no choice of
    /// node, such as those whose volumes already exist.
    func checkReservations(since previous: DesiredApp?, _ input: PlacementInput) throws {
        let before: [String: NodeLoad] = previous.map { [$0].load(without: nil) } ?? [:]
        let after = [self].load(without: nil)
        for node in input.nodes + input.unavailable {
            guard let memory = node.capacity?.memory, let wanted = after[node.id]?.memory else { continue }
            let others: UInt64 = input.load?[node.id]?.memory ?? 0
            let held: UInt64 = before[node.id]?.memory ?? 0
            guard wanted > held, wanted > memory - min(others, memory) else { continue }
            throw AppError(
                .failedPrecondition,
                "\(app.name) would reserve \(HumanSize.format(wanted)) of memory on \(node.id), which has "
                    + "\(HumanSize.format(memory)) for containers; other apps reserve \(HumanSize.format(others)). "
                    + "Lower a reservation, or run a service on another node"
            )
        }
    }

    /// The limit of each replica that has one. Jobs are left out, because they are usually not running.
    private var memoryLimits: [(node: String, bytes: UInt64)] {
        assignment.entries.compactMap { entry -> (node: String, bytes: UInt64)? in
            guard let service = app.service(named: entry.slot.service), service.job == nil,
                let bytes = service.resources.memory
            else { return nil }
            return (entry.node, bytes)
        }
    }
}
