import StellarCore
import StellarPlanning
import StellarState
import StellarStore
import StellarSystem

/// Calls the agents of several nodes in parallel. Unreachable nodes are skipped, and get the app's records later through
/// store replication.
struct Dispatcher {
    let context: OrchestratorContext

    /// Sends an app's records to `nodes`, and waits until each node has applied its steps of `plan` or has failed.
    func apply(
        _ records: AppRecords,
        _ plan: AppPlan,
        on nodes: Set<String>,
        _ occasion: Occasion,
        by requester: Requester,
        _ progress: @escaping ProgressHandler
    ) async -> AppOutcome {
        let replicas = Dictionary(uniqueKeysWithValues: nodes.map { ($0, plan.slots(on: $0)) })
        return await call(replicas, progress) { _, agent, progress in
            try await agent.apply(records, occasion, by: requester, progress)
        } ifUnreachable: { id, node in
            guard plan.steps.contains(where: { $0.action == .remove && $0.slot.id == id && $0.node == node.id }) else {
                return SlotProgress(id: id, node: node.id, state: .waiting, message: node.waitingMessage)
            }
            let message = "will be removed when its node is reachable again: \(node.standing)"
            return SlotProgress(id: id, node: node.id, state: .deleting, message: message)
        }
    }

    /// Restarts replicas on the nodes that `assignment` gives them.
    func restart(
        _ ids: [ContainerID],
        on assignment: Assignment,
        _ progress: @escaping ProgressHandler
    ) async -> AppOutcome {
        await call(Dictionary(grouping: ids) { assignment[$0] ?? "" }, progress) { ids, agent, progress in
            try await agent.restart(ids, progress)
        } ifUnreachable: { id, node in
            SlotProgress(id: id, node: node.id, state: .waiting, message: "not restarted: \(node.standing)")
        }
    }

    /// The last log lines of a replica that has failed, fetched from its node.
    func lastLines(of id: ContainerID, on assignment: Assignment) async -> [String] {
        guard let node = await context.nodes().first(where: { $0.id == assignment[id] }),
            let status = context.store.status(of: id, on: node.id)
        else { return [] }
        // A process that exits at once gets no start time, so the status may still have that of an earlier version.
        let commandTime = context.cache.current.versions[id.app]?.command.time ?? 0
        let isStale = status.pid == 0 && status.startedAt < commandTime
        let second = isStale ? context.clock.unixSeconds : status.startedAt
        // The start time is rounded down to a second, so ask for the middle of that second.
        let (start, didOverflow) = second.multipliedReportingOverflow(by: 1000)
        let lines = await context.agent(of: node).lastLines(
            of: id,
            since: didOverflow ? 0 : min(start, .max - 500) + 500
        )
        let reported = status.output ?? []
        // Another node's lines come from its log as they are.
        return lines.count < reported.count ? reported : context.store.maskingSecrets(of: id.app, in: lines)
    }

    /// Throws if a node reported in `outcome` that it already has a newer command for the app.
    func checkNotSuperseded(_ outcome: AppOutcome, app: String) throws {
        if let newer = outcome.superseded { throw AppError.superseded(app, by: newer, in: context.cache.current) }
    }

    private func call(
        _ replicasByNode: [String: [ContainerID]],
        _ progress: @escaping ProgressHandler,
        _ body: @escaping @Sendable ([ContainerID], any AppNode, @escaping ProgressHandler) async throws -> AppOutcome,
        ifUnreachable report: @escaping @Sendable (ContainerID, NodeView) -> SlotProgress
    ) async -> AppOutcome {
        let nodes = await context.nodes()
        return await withTaskGroup(of: AppOutcome.self) { group in
            for (name, ids) in replicasByNode.sorted(by: { $0.key < $1.key }) {
                group.addTask {
                    var node = nodes.first { $0.id == name } ?? .unknown(name)
                    do {
                        if node.isAvailable {
                            let outcome = try await body(ids, context.agent(of: node)) { progress($0.at(name)) }
                            // Store the returned replica statuses now instead of waiting for gossip, so that `sctl` shows
                            // current statuses right after the command.
                            try? await context.store.take(outcome.statuses)
                            guard !Task.isCancelled, outcome.failures.contains(where: { $0.code == .cancelled }) else {
                                return outcome
                            }
                            // That says nothing about the replicas, which the next daemon starts.
                            node = node.unanswered("its daemon is stopping")
                        }
                    } catch let error as NodeUnreachable {
                        node = node.unanswered(error.reason.message)
                    } catch {
                        return AppOutcome(failures: ids.map { SlotFailure($0, error) })
                    }
                    for id in ids { progress(report(id, node)) }
                    var outcome = AppOutcome()
                    outcome.unreachable = Set(ids)
                    return outcome
                }
            }
            return await group.reduce(into: AppOutcome()) { total, outcome in
                total.failures += outcome.failures
                total.unreachable.formUnion(outcome.unreachable)
                total.superseded = [total.superseded, outcome.superseded].compactMap { $0 }.max()
            }
        }
    }
}

extension SlotProgress {
    /// A copy of this progress update with its node set to `node`, unless the update already names a node.
    func at(_ node: String) -> SlotProgress {
        var progress = self
        if progress.node.isEmpty { progress.node = node }
        return progress
    }
}
