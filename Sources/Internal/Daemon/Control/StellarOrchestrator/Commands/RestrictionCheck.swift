import StellarCore
import StellarPlanning
import StellarState
import StellarStore
import StellarSystem

/// Keeps a deploy from succeeding while a node may serve one of the app's routes without a restriction that was added to it.
///
/// A proxy keeps serving while its daemon is stopped or cut off, and nothing tells that apart from a machine that is switched off.
struct RestrictionCheck {
    /// A node that was alive this long after a change has received it. That is longer than it takes to notice a failure.
    private static let deliveryMilliseconds: Int64 = 60_000

    let context: OrchestratorContext

    /// - Parameter earlier: The app's `accessRestrictedAt` before the command. A restriction that is new needs every node's
    ///   confirmation. An earlier one needs it only from the nodes that may have missed it, so that a repeated deploy fails too.
    /// - Throws: ``AppError`` with the outcome `waitingForNode`.
    func run(after command: AppCommand, earlier: Int64?) async throws {
        let app: String = command.app
        let cache: AppCache = context.cache.current
        // A rollback answers only for a restriction that it adds itself.
        guard var desired = cache.apps[app], let version = cache.versions[app], desired.app.hasHost,
            let time = desired.accessRestrictedAt, command.isDeployOrUpdate || command.isRollback && time != earlier
        else { return }
        let acknowledged: [String: StoreStamp] = context.store.seen()
        let now: Int64 = context.clock.unixMilliseconds
        let doubtful: [NodeView] = await context.members().filter { node in
            time != earlier || !Self.hasReceived(changeAt: time, node, acknowledged: acknowledged[node.id], now: now)
        }
        let errors: [String: StellarError] = await context.environment.confirmRoutes(of: desired, on: doubtful)
        let site: String? = desired.app.site?.name
        let behind: [NodeView] = doubtful.filter { node in
            // Another site that is offline cannot reach this one's replicas.
            let isCutOff: Bool = site != nil && node.isAtSite(otherThan: site)
            return errors[node.id] != nil || !node.isAvailable && !isCutOff
        }
        guard !behind.isEmpty else {
            desired.accessRestrictedAt = nil
            // If this write is lost, the next deploy only checks again.
            if desired.hasSucceeded { try? await context.writer.writeStatus(desired, after: version, isWatched: true) }
            return
        }
        let reasons: [String] = behind.map {
            $0.isAvailable ? "\($0.id): \(errors[$0.id]?.message ?? "")" : $0.standing
        }
        let advice: String =
            behind.first { !$0.isAvailable }.map {
                "If \($0.id) is gone for good: \(Remedy("node", "remove", "--gone", $0.id))"
            }
            ?? "See: \(Remedy("cluster", "health"))"
        throw AppError(
            outcome: .waitingForNode,
            "\(app) is deployed, but a node may still serve it without its new password or other restriction: "
                + "\(reasons.joined(separator: "; ")). Keep visitors away from that node until it has recovered. \(advice)"
        )
    }

    /// - Parameters:
    ///   - time: When the change was written. This and `now` are in milliseconds since 1970.
    ///   - acknowledged: The latest of this node's writes that `node` is known to have.
    static func hasReceived(changeAt time: Int64, _ node: NodeView, acknowledged: StoreStamp?, now: Int64) -> Bool {
        guard node.status != .unknown else { return false }
        let lastSeen: Int64 = now - Int64(node.lastSeen / .milliseconds(1))
        let hasLaterWrite: Bool = acknowledged.map { Int64(clamping: $0.milliseconds) >= time } ?? false
        return lastSeen >= time + (hasLaterWrite ? 0 : deliveryMilliseconds)
    }
}
