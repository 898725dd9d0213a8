import Synchronization

/// Collects this node's current problems from the subsystems that register with it.
package final class Problems: Sendable {
    /// Whether a problem affects the node's containers or only the node itself.
    package enum Area: Sendable, Hashable {
        /// Problems that affect containers. They are shown as warnings to users who deploy an app.
        case containers
        case node
    }

    package typealias Source = @Sendable () async -> [String]

    private let sources = Mutex<[(area: Area, source: Source)]>([])

    package init() {}

    /// Registers a subsystem's `source`, which returns the subsystem's current problems in `area`, one line each.
    package func register(_ area: Area, _ source: @escaping Source) {
        sources.withLock { $0.append((area, source)) }
    }

    /// The current problems in one area or in all, in registration order.
    package func current(_ area: Area? = nil) async -> [String] {
        var problems: [String] = []
        for source in sources.withLock({ $0 }) where area == nil || source.area == area {
            problems += await source.source()
        }
        return problems
    }
}
