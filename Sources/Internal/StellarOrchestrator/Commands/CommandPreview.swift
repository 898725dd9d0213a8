import StellarCore
package import StellarState

/// The result of a dry run: an app's state before and after a command, the steps that would run, and any downtime.
package struct CommandPreview: Sendable {
    /// nil if the app does not exist yet.
    package let before: DesiredApp?
    /// The state when the command has finished; nil if the app is deleted.
    package let after: DesiredApp?
    /// The indexes of the ``Service/deployRuns`` that would run, by service.
    package private(set) var runs: [String: [Int]] = [:]
    /// The services that would have no running replica for a time, each with the reason.
    package private(set) var downtime: [String: String] = [:]
    /// The ports that would become public, and those that some nodes would no longer forward.
    package internal(set) var ports: (opened: [PortChange], closed: [PortChange]) = ([], [])
    package var warnings: [String] = []
    /// Why the deploy backs up the app first; nil if it does not.
    package internal(set) var backupReason: String?

    /// - Parameter running: `before` without the replicas that a deploy removes because they have finished.
    /// - Parameter isDeploy: whether the command replaces the app's spec, and therefore updates replicas in batches.
    init(
        from before: DesiredApp?,
        running: DesiredApp?,
        to after: DesiredApp?,
        isDeploy: Bool,
        extent: DeployExtent,
        placement: PlacementInput
    ) throws {
        self.before = before
        self.after = after
        let rollout = isDeploy ? try after?.firstBatch(from: running, placement, extent: extent).rollout : nil
        runs = rollout?.stages.mapValues(\.steps) ?? [:]
        downtime = try Self.downtime(from: running, to: after, inBatches: rollout != nil, placement: placement)
    }

    static func downtime(
        from running: DesiredApp?,
        to after: DesiredApp?,
        inBatches: Bool,
        placement: PlacementInput
    ) throws -> [String: String] {
        var downtime: [String: String] = [:]
        var firstBatch = after
        // Stages only delay a service's first batch, so compute that batch without them.
        if let running, inBatches { firstBatch = try after?.rollout(from: running).nextBatch(placement) }
        // Each later batch leaves the replicas of the first one running, so only the first can cause downtime.
        let steps = AppPlan(from: running, to: firstBatch?.withoutRemovedServices).steps.filter {
            $0.slot.service.job == nil
        }
        for (name, steps) in Dictionary(grouping: steps, by: \.slot.id.service)
        where steps.contains(where: { $0.action != .create }) && !steps.contains(where: { $0.action == .keep }) {
            downtime[name] = Self.reasonForDowntime(of: after?.app.service(named: name))
        }
        return downtime
    }

    private static func reasonForDowntime(of service: Service?) -> String {
        guard let service, service.replicas > 0 else { return "all of its replicas are removed" }
        let cause =
            if let volume = service.volumes.first(where: { !$0.isShareable }), service.update.order == .startFirst {
                "its volume at \(volume.destination) does not have the scope app"
            } else if !service.volumes.isEmpty, service.update.order == nil {
                "it has a volume"
            } else if service.isGlobal {
                "it is a global service"
            } else if service.runsOnce {
                "its availability is \"once\""
            } else if let owner = service.networkOwner {
                "it shares the network of \(owner)"
            } else if service.networkMode == .host {
                "it uses the host's network"
            } else if service.startsFirst {
                "an extra replica cannot be started"
            } else if service.update.order == nil {
                "it stores data on its node"
            } else {
                "its update order is stop_first"
            }
        var sentences = ["the old version stops before the new one starts, because \(cause)"]
        if service.endpoints.contains(where: { $0.protocol == .http }) {
            sentences.append("The proxy holds requests for up to 30s meanwhile")
            if !service.volumes.isEmpty, !service.startsFirst, service.update.order != .stopFirst {
                sentences.append(
                    "To overlap the versions, use \"order: start-first\" in update_config, and \"x-stellar: {scope: app}\" on each volume. "
                        + "Never do that with a database in the volume, such as SQLite"
                )
            }
        }
        return sentences.joined(separator: ". ")
    }
}
