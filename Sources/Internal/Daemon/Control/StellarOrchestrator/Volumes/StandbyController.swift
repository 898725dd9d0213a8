import Logging
import StellarCore
import StellarPlanning
import StellarState
import StellarSystem

/// Updates the standby copies of the volumes whose primary is on this node.
actor StandbyController {
    /// Identifies a standby copy: the first volume of a group that is copied together, and the node that keeps the copy.
    private struct Copy: Hashable {
        var volume: VolumeID
        var node: String
        /// The group's claims. A restore changes them, which makes the copy due at once.
        var claims: [VolumeClaim]
        /// The time between updates. A change also makes the copy due at once.
        var interval: Duration
    }

    /// How often to check whether a standby copy needs updating, while any volume on this node has a standby policy.
    private static let period = Duration.seconds(5)
    /// The longest wait before retrying a failed update of a standby copy.
    private static let retryDelay = Duration.seconds(60)
    /// The longest wait after an update that needed too long a freeze or too much disk space, unless the interval is longer.
    private static let maximumBackoff = Duration.seconds(3600)

    private let context: OrchestratorContext
    private nonisolated let controller: Controller
    /// When each copy is next due. This uses the monotonic clock, so a wrong wall clock cannot stop the updates.
    private var due: [Copy: ContinuousClock.Instant] = [:]
    private var failures: [Copy: StellarError] = [:]
    /// The last wait of each copy that is over its budget, and the `max_freeze` that it had then.
    private var backoffs: [Copy: (delay: Duration, maxFreeze: Duration?)] = [:]

    init(context: OrchestratorContext) {
        self.context = context
        controller = Controller(failure: "cannot update standby copies", clock: context.clock, logger: context.logger)
    }

    /// The last error of each copy that could not be updated.
    var problems: [String] {
        failures.map { "cannot update the standby copy of volume \($0.key.volume) on \($0.key.node): \($0.value)" }
            .sorted()
    }

    nonisolated func run() async {
        await controller.run(on: [context.cache.changes()]) { await self.reconcile() }
    }

    private func reconcile() async {
        var wanted: Set<Copy> = []
        for (name, desired) in context.cache.current.apps.sorted(by: { $0.key < $1.key }) {
            // Data that is only partly restored must not replace a copy.
            guard desired.restore == nil, desired.app.services.contains(where: { $0.standby != nil }) else { continue }
            let own = desired.volumes.volumes.filter { desired.volumes.primary(of: $0)?.node == context.node.id }
            guard !own.isEmpty else { continue }
            controller.wake(after: Self.period)
            let nodes = await context.nodes()
            let reports = context.cache.volumeReports(of: name, nodes: nodes)
                .filter { own.contains($0.volume) && $0.condition == .ready && $0.primary?.hasData == true }
            var done: Set<VolumeID> = []
            for report in reports where !done.contains(report.volume) {
                guard let policy = desired.standby(of: report.volume) else { continue }
                let tied = desired.volumes(tiedTo: report.volume)
                let group = reports.filter { tied.contains($0.volume) }
                done.formUnion(tied)
                var missing = policy.copies
                for node in targets(for: group, of: desired, among: nodes) where missing > 0 {
                    let copy = Copy(
                        volume: report.volume,
                        node: node,
                        claims: group.compactMap(\.primary),
                        interval: policy.every
                    )
                    wanted.insert(copy)
                    await update(copy, of: group.map(\.volume))
                    // The next node takes the place of one that has no room.
                    if !VolumeTransfer.isLackOfRoom(failures[copy], on: node) { missing -= 1 }
                }
            }
        }
        backoffs = backoffs.filter { wanted.contains($0.key) }
        due = due.filter { wanted.contains($0.key) }
        failures = failures.filter { wanted.contains($0.key) }
    }

    /// The nodes that can keep standby copies of the volumes in `group`. Nodes with the newest copies come
    /// first, and other nodes follow in a stable order.
    private func targets(for group: [VolumeReport], of desired: DesiredApp, among nodes: [NodeView]) -> [String] {
        let diverged = group.flatMap { report in
            report.others.filter { !report.copies.contains($0) }.map {
                (node: $0.node, isReplaceable: report.primary?.passedOver($0.status) == true)
            }
        }
        let blocked = Set(diverged.filter { !$0.isReplaceable }.map(\.node))
        // A copy on a node with another CPU protects the data, but the service could not start there.
        let incompatible = nodes.map { Node(id: $0.id, capacity: context.store.capacity(of: $0.id)) }
            .filter { !desired.canRun(servicesUsing: group.map(\.volume), on: $0) }
        let lastResort = Set(diverged.map(\.node) + incompatible.map(\.id))
        let site: SiteNodes? = context.cache.site(of: desired.app.name, among: nodes)
        let candidates = AppLeaders.ranking(for: "\(group[0].volume)", among: nodes, preferring: nil).filter {
            $0 != context.node.id && !blocked.contains($0) && context.store.reasonAgainst($0) == nil
                && site?.isForeign($0) != true
        }
        let holders = group[0].copies.map(\.node).filter(candidates.contains)
        let ranked =
            holders
            + preferringOwnGroup(
                candidates.filter { !holders.contains($0) },
                copies: desired.standby(of: group[0].volume)?.copies ?? 0
            )
        return ranked.filter { !lastResort.contains($0) } + ranked.filter(lastResort.contains)
    }

    /// Leaves out the nodes of other groups, unless this node's group is too small for the copies even with all nodes up.
    private func preferringOwnGroup(_ nodes: [String], copies: Int) -> [String] {
        let store = context.store
        let own = store.group(of: context.node.id)
        var groups = [own]
        if store.machines.count(where: { store.group(of: $0) == own }) <= copies {
            groups += (NodeGroups.ranked(nodes.map(store.group)) + [NodeGroups.pending]).filter { $0 != own }
        }
        return groups.flatMap { group in nodes.filter { store.group(of: $0) == group } }
    }

    private func update(_ copy: Copy, of volumes: [VolumeID]) async {
        let interval = copy.interval
        let start = context.clock.now
        let maxFreeze = context.cache.current.apps[copy.volume.app]?.maxFreeze(of: volumes)
        if let backoff = backoffs[copy], backoff.maxFreeze != maxFreeze {
            backoffs[copy] = nil
            due[copy] = nil
        }
        guard due[copy] ?? start <= start else { return }
        do {
            // `VolumeDispatcher` would convert the error, and lose the node that caused it.
            let known = context.cache.volumeCatalog(of: copy.volume.app)
            let request = VolumeRequest(.copy(to: copy.node), volumes, known: known)
            _ = try await context.agent.perform(request, by: .daemon) { _ in }
            context.cache.refresh(copy.volume.app)
            due[copy] = start + interval
            failures[copy] = nil
            backoffs[copy] = nil
        } catch {
            guard !Task.isCancelled else { return }
            let reason = StellarError(of: error)
            var delay = min(interval, Self.retryDelay)
            if reason.code == .resourceExhausted {
                delay = Backoff(from: interval, to: max(interval, Self.maximumBackoff)).delay(
                    after: backoffs[copy]?.delay
                )
                backoffs[copy] = (delay, maxFreeze)
            }
            due[copy] = context.clock.now + delay
            if failures.updateValue(reason, forKey: copy) != reason {
                context.logger.warning(
                    "cannot update a standby copy",
                    metadata: ["volume": "\(copy.volume)", "node": "\(copy.node)", "reason": "\(reason)"]
                )
            }
        }
    }
}
