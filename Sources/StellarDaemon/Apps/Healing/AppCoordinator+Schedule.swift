import StellarAgent
import StellarCore
import StellarState
import StellarStore

/// Whether a node gets replicas, and what becomes of those that it has.
extension AppCoordinator {
    /// A replica of a node that people look at.
    struct ScheduledReplica: Sendable, Hashable {
        var id: ContainerID
        /// The node that takes it over.
        var target: String?
        /// Why it does not move by itself.
        var reasonToStay: String?
        /// What it waits for.
        var status = ""
    }

    /// - Parameter schedule: nil: as any other node.
    /// - Throws: ``AppError``, NotFound.
    func setSchedule(of name: String, _ schedule: NodeSchedule?) async throws {
        try await checkNode(name)
        guard reconciler.store.schedule(of: name) != schedule else { return }
        let change = StoreChange(NodeStatusKeys.scheduleKey(name), schedule.map { Array($0.rawValue.utf8) })
        do {
            try await reconciler.store.write([change])
        } catch {
            throw AppError(of: error)
        }
    }

    /// The replicas that a node runs, or should run.
    ///
    /// - Throws: ``AppError``, NotFound.
    func scheduledReplicas(of name: String) async throws -> [ScheduledReplica] {
        try await checkNode(name)
        let all = await nodes()
        var found: [ScheduledReplica] = []
        for (app, desired) in book.current.apps.sorted(by: { $0.key < $1.key }) {
            let placed = desired.placed
            // One that stops first has not moved before it works elsewhere.
            let leaving = desired.moves.filter { $0.value.from == name && $0.value.reason == .drained }.keys
            let ids = Set(desired.ids(on: name) + desired.assignment.slots(on: name)).union(leaving).sorted()
            guard !ids.isEmpty else { continue }
            let input = await input(all, excluding: [], app: app)
            for id in ids {
                guard let service = placed.service(of: id) else { continue }
                var replica = ScheduledReplica(id: id, reasonToStay: service.reasonToStay)
                if let target = desired.assignment[id], target != name {
                    let fact = reconciler.store.fact(of: id, on: target)
                    (replica.target, replica.status) = (target, fact?.words ?? "waiting")
                } else if replica.reasonToStay == nil, desired.nodes(for: [id], of: service, input).isEmpty {
                    replica.status = "no other node has room for it"
                } else if desired.rollout?.state == .running {
                    replica.status = "it waits for the rollout of \(app)"
                }
                found.append(replica)
            }
        }
        guard all.contains(where: { $0.id == name && $0.isReachable }) else { return found }
        return found + stopping(on: name, except: Set(found.map(\.id)))
    }

    /// The replicas that a node still has, although they have moved.
    private func stopping(on name: String, except scheduled: Set<ContainerID>) -> [ScheduledReplica] {
        reconciler.store.entries(StoreBucket.nodes, prefix: NodeStatusKeys.prefix(name) + "slots/").compactMap {
            entry in
            guard let (_, id) = NodeStatusKeys.slot(entry.key.key), !scheduled.contains(id) else { return nil }
            return ScheduledReplica(id: id, target: book.current.apps[id.app]?.assignment[id], status: "it still stops")
        }
    }

    private func checkNode(_ name: String) async throws {
        guard await !nodes().contains(where: { $0.id == name }), !reconciler.store.machines.contains(name) else {
            return
        }
        throw AppError(.notFound, "there is no node \(name)")
    }
}
