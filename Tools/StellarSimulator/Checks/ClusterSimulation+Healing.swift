import StellarAgent
import StellarCore
import StellarPlanning
import StellarState

/// Checks that the replicas of a failed node are rescheduled.
extension ClusterSimulation {
    /// The time allowed for rescheduling after `lost_after` has expired. The rescheduler moves eight replicas at a
    /// time, and each may spend several seconds pulling its image.
    private static let healingLimit = Duration.seconds(20)

    /// Powers off a node of a converged cluster. Checks that its movable replicas start elsewhere in time, and that no
    /// other replica moves.
    func checkHealing(of lost: Int) {
        guard let cache = lives[(lost + 1) % count]?.daemon?.reconciler.cache else { return }
        var before = cache.current.apps
        let slots = before.values.flatMap { $0.slots(on: node(lost).id) }.filter { slot in
            !slot.service.runsOnce && slot.service.reasonToStay == nil && slot.service.lostAfter > .zero
                && SimulatedHost.canPull(slot.service.image)
        }
        powerOff(lost)
        for second in 1...(Service.defaultLostAfter + Self.healingLimit).components.seconds {
            run(for: .seconds(1))
            for (name, desired) in cache.current.apps {
                for (id, node) in desired.assignment.entries {
                    guard let from = before[name]?.assignment[id], from != node, index(of: from) != lost else {
                        continue
                    }
                    ledger.add(.restless, at: time, "\(id) from \(from) to \(node)")
                }
            }
            before = cache.current.apps
            for slot in slots where slot.service.lostAfter + Self.healingLimit == .seconds(second) {
                // Skip apps with a rollout in progress, because the newest revision's `lost_after` applies to them.
                guard before[slot.id.app]?.rollout == nil, !hosts.contains(where: { $0.running.contains("\(slot.id)") })
                else { continue }
                ledger.add(.unhealed, at: time, "\(slot.id) of node \(lost)\(ledger.history(of: slot.id.app))")
            }
        }
    }
}
