import StellarCore
import StellarState

extension DesiredApp {
    /// A warning for each node on which this app has memory limits, if the limits of all apps exceed the node's memory.
    func overcommitWarnings(among apps: [DesiredApp], capacity: (String) -> NodeCapacity?) -> [String] {
        let own = memoryLimits
        guard !own.isEmpty else { return [] }
        let all = own + apps.filter { $0.app.name != app.name }.flatMap { $0.memoryLimits }
        let sums = [String: UInt64](all.map { ($0.node, $0.bytes) }) { sum, bytes in sum + min(bytes, UInt64.max - sum)
        }
        return Set(own.map { $0.node }).sorted().compactMap { node -> String? in
            guard let memory = capacity(node)?.memory, let sum = sums[node], sum > memory else { return nil }
            return "the memory limits on \(node) add up to \(HumanSize.format(sum)), but it has "
                + "\(HumanSize.format(memory)) for containers; if that runs out, the kernel kills one of their processes"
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
