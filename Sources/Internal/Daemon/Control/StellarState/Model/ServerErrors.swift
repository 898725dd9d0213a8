import StellarCore
package import StellarPlanning

/// How many of an app's recent requests have failed with a server error (5xx).
package struct ServerErrors: StoredValue {
    /// The period that the counts cover.
    package static let period = Duration.seconds(300)

    package var requests: UInt32 = 0
    package var errors: UInt32 = 0
    /// Since when most visits have failed, in seconds since 1970; nil if the site works.
    package var failingSince: Int64?

    package init() {}

    package var hasErrors: Bool { errors > 0 || failingSince != nil }

    /// Adds the requests of another node.
    package mutating func add(_ other: ServerErrors) {
        requests = UInt32(clamping: UInt64(requests) + UInt64(other.requests))
        errors = UInt32(clamping: UInt64(errors) + UInt64(other.errors))
        failingSince = [failingSince, other.failingSince].compactMap(\.self).min()
    }

    /// A sentence about the errors, without its full stop.
    package func summary(of app: String) -> String {
        guard requests > 0 else {
            return "The last requests to \(app) got a server error (5xx), and none have come since"
        }
        let minutes = Self.period.components.seconds / 60
        return "\(errors) of \(requests) requests to \(app) got a server error (5xx) in the last \(minutes) minutes"
    }
}

extension StoreBackend {
    /// The server errors of an app on some nodes; nil if it has none. The record of a node that is down would never expire.
    package func serverErrors(of app: String, on nodes: Set<String>) -> ServerErrors? {
        var sum = ServerErrors()
        for row in rows(in: Tables.serverErrors) where nodes.contains(row.key) {
            if let counts = row.value[app] { sum.add(counts) }
        }
        return sum.hasErrors ? sum : nil
    }
}

extension AppHistory {
    /// A problem that shows within this many seconds of a deploy may be due to it.
    private static let suspiciousSeconds: Int64 = 900

    /// A sentence that names the app's current version and the way back, if that version came shortly before a problem.
    ///
    /// - Parameters:
    ///   - start: When the problem began, in seconds since 1970.
    ///   - nodes: The nodes that are up. If the app has a replica on another one, that is the likelier cause.
    package func recentDeploy(of desired: DesiredApp, before start: Int64, nodes: Set<String>) -> String? {
        guard desired.assignment.entries.allSatisfy({ nodes.contains($0.node) }) else { return nil }
        guard desired.hasSucceeded, let entry = current(in: desired), let earlier = rollbackTarget(for: desired),
            entry.changesCode, entry.time <= start, entry.time >= start &- Self.suspiciousSeconds
        else { return nil }
        return "This began shortly after version \(entry.number) was deployed. "
            + "To go back to version \(earlier.id.number): \(Remedy("rollback", desired.name))"
    }
}
