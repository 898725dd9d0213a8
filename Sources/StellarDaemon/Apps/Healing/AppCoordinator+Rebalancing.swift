import StellarAgent
import StellarCore
import StellarState
import StellarStore
import StellarSystem

/// Replicas stay where they are, also when a node joins that has nothing to do: each move costs a start. People say when.
extension AppCoordinator {
    /// A replica that goes to another node.
    struct Rebalanced: Sendable, Hashable {
        var id: ContainerID
        var from: String
        var to: String
    }

    /// Moves replicas from full nodes to empty ones. Each works on its new node before the old one stops.
    ///
    /// - Parameters:
    ///   - name: An app; empty is all.
    ///   - isDryRun: Changes nothing.
    /// - Throws: ``AppError``, NotFound.
    func rebalance(_ name: String, isDryRun: Bool) async throws -> [Rebalanced] {
        let book = book.current
        if !name.isEmpty { _ = try book.desired(name) }
        let (all, now) = (await nodes(), reconciler.clock.unixSeconds)
        var (apps, moved) = (book.apps, [Rebalanced]())
        for (app, desired) in book.apps.sorted(by: { $0.key < $1.key }) where name.isEmpty || name == app {
            guard desired.rollout == nil, desired.movesUnderWay.isEmpty, let version = book.versions[app] else {
                continue
            }
            var input = await input(all, excluding: [], app: app)
            input.load = apps.values.load(without: app)
            let next = desired.rebalanced(input, now)
            guard next != desired else { continue }
            if !isDryRun {
                do {
                    // Where another command came between, that one counts.
                    guard try await reconciler.commit(turn: next, after: version) != nil else { continue }
                } catch {
                    throw AppError(of: error)
                }
            }
            apps[app] = next
            moved += next.movesUnderWay.keys.sorted().map { id in
                Rebalanced(id: id, from: desired.assignment[id] ?? "", to: next.assignment[id] ?? "")
            }
        }
        return moved
    }
}

extension DesiredApp {
    /// The app with replicas on their way to nodes that have less to do.
    func rebalanced(_ input: PlacementInput, _ now: Int64) -> DesiredApp {
        var next = self
        for service in app.services where service.reasonToStay == nil {
            // Of a service that stops first, others have to go on working.
            var room = service.startsFirst ? Int.max : service.update.maxParallel
            while room > 0, let (id, node) = next.relief(of: service, input) {
                next.start(id, to: node, .rebalanced, now, stopsFirst: !service.startsFirst)
                room -= 1
            }
        }
        return next
    }

    /// A replica of the fullest node that has another one to go to, and that node.
    private func relief(of service: Service, _ input: PlacementInput) -> (ContainerID, String)? {
        let staying = assignment.entries.filter { $0.slot.service == service.name && moves[$0.slot]?.isOver ?? true }
        let nodes = Dictionary(staying.map { ($0.node, $0.slot) }) { _, last in last }.map { node, id in
            (weight: weight(of: node, service, input, adding: 0), node: node, id: id)
        }
        for (weight, node, id) in nodes.sorted(by: {
            ($0.weight.0, $0.weight.1, $0.node) > ($1.weight.0, $1.weight.1, $1.node)
        }) {
            guard let other = self.nodes(for: [id], of: service, input)[id], other != node else { continue }
            if self.weight(of: other, service, input, adding: 1) < weight { return (id, other) }
        }
        return nil
    }

    /// How much a node has to do: replicas of a service first, then all.
    private func weight(of node: String, _ service: Service, _ input: PlacementInput, adding more: Int) -> (Int, Int) {
        let own = assignment.entries.filter { $0.node == node }
        let replicas = own.count { $0.slot.service == service.name }
        return (replicas + more, own.count + (input.load?[node]?.slots ?? 0) + more)
    }
}
