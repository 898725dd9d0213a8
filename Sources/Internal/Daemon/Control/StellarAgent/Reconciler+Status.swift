import Logging
package import StellarCore
import StellarPlanning
import StellarState
package import StellarStore
import StellarSystem

/// Publishes the status of this node and its replicas.
extension Reconciler {
    /// The longest that status changes are batched, because a starting replica changes state several times in quick succession.
    static let statusDelay = Duration.milliseconds(200)

    /// Publishes replica status whenever it changes, until cancelled.
    package nonisolated func reportStatus() async {
        let controller = Controller(failure: "cannot report replica status", clock: clock, logger: logger)
        await controller.run(on: [statusChangeFeed], waitsFirst: true) {
            try await waitForMoreChanges()
            try await publishStatus()
        }
    }

    /// Waits while a replica is about to change again, for at most ``statusDelay``.
    private func waitForMoreChanges() async throws {
        let end: ContinuousClock.Instant = clock.now + Self.statusDelay
        while clock.now < end, machines.values.contains(where: \.isChanging) { try await waitForSlotChange(until: end) }
    }

    /// Writes the statuses, and announces whether they are up to date.
    private func publishStatus() async throws {
        let fault: StatusFault? = canListContainers ? nil : .runtime
        do {
            _ = try await writeStatus()
        } catch let error as StorageError {
            await cluster.announce(statusFault: fault ?? .disk)
            throw error
        }
        await cluster.announce(statusFault: fault)
    }

    /// Publishes this node's hardware capacity to the store, and publishes it again if the cluster removes the record of this
    /// node while it is still running. Runs until cancelled.
    package nonisolated func keepReporting(_ capacity: NodeCapacity) async {
        let controller = Controller(failure: "cannot report this node's hardware", clock: clock, logger: logger)
        await controller.run(on: [store.changes(in: Tables.nodeInfo)]) {
            // After one successful write, write again only if the cluster has forgotten this node. Rewriting whenever the
            // stored capacity differs would make two nodes with the same name overwrite each other forever.
            guard !controller.lastRunSucceeded || store.isForgotten(node.id) else { return }
            try await store.update(node.id, in: Tables.nodeInfo, to: NodeInfo(capacity))
        }
    }

    /// Tells the cluster whether this node can run containers, so that its replicas are rescheduled if it cannot. A problem is
    /// reported only after two failed resyncs in a row, so that a brief containerd restart moves no replicas.
    func reportTrouble() async {
        let isReported = store.contains(node.id, in: Tables.nodeTrouble)
        failedResyncs = problem == nil ? 0 : failedResyncs + 1
        if let problem, failedResyncs > 1, !isReported {
            let trouble = NodeTrouble(reason: problem, since: clock.unixSeconds)
            try? await store.update(node.id, in: Tables.nodeTrouble, to: trouble)
        } else if problem == nil, isReported {
            try? await store.update(node.id, in: Tables.nodeTrouble, to: nil)
        }
        await cluster.announce(isUnfit: failedResyncs > 1 && store.trouble(of: node.id) == nil)
    }

    /// Writes the replica statuses that have changed, and returns the new entries.
    func writeStatus() async throws -> [StoreEntry] {
        try await statusLock.withLock { try await self.writeStatusInTurn() }
    }

    private func writeStatusInTurn() async throws -> [StoreEntry] {
        let changes = statusChanges()
        return changes.isEmpty ? [] : try await store.write(changes, durability: .lazy)
    }

    /// Writes the replica statuses that have changed.
    ///
    /// - Returns: The new entries, plus the current entries of all of this node's replicas of `apps`.
    package func currentStatus(of apps: Set<String>) async throws -> [StoreEntry] {
        let written = try await writeStatus()
        let present = store.entries(in: Tables.replicas, under: node.id).filter { entry in
            Tables.replicas.key(of: entry).map { apps.contains($0.child.app) } ?? false
        }
        return present + written.filter { !present.contains($0) }
    }

    /// At daemon startup, registers in DNS the replicas whose last reported process is still alive, so that they get traffic
    /// before containerd has been inspected.
    package nonisolated func announceKnown() {
        for row in store.rows(in: Tables.replicas, under: node.id) where hasLiveProcess(row.value) {
            directory.set(row.key.child, on: node.id, row.value.replica)
        }
    }

    /// The replicas that have outlived the previous daemon, and that this one has yet to inspect. Their stored status holds.
    package var uninspected: Set<ContainerID> {
        let rows = store.rows(in: Tables.replicas, under: node.id).filter { row in
            (machines[row.key.child].map { $0.status == SlotStatus() } ?? !isRecovered) && hasLiveProcess(row.value)
        }
        return Set(rows.map(\.key.child))
    }

    private nonisolated func hasLiveProcess(_ status: ReplicaStatus) -> Bool {
        (1...UInt32(Int32.max)).contains(status.pid) && runner.processes.isAlive(status.pid)
    }

    private func statusChanges() -> [StoreChange] {
        var reported: [ContainerID: StoreEntry] = [:]
        for entry in store.entries(in: Tables.replicas, under: node.id) {
            if let key = Tables.replicas.key(of: entry) { reported[key.child] = entry }
        }
        var changes: [StoreChange] = []
        for (id, status) in statuses.sorted(by: { $0.key < $1.key }) {
            let before = reported.removeValue(forKey: id)
            // Do not overwrite a stored status with a plain `waiting`. After a daemon restart, every replica is `waiting`
            // until its container has been inspected, even if it is running.
            if status.state == .waiting, status.reason.isEmpty, before != nil { continue }
            let desired = machines[id]?.desired
            let endpoints = desired?.slot.service.endpoints ?? []
            let value = ReplicaStatus(status, endpoints: endpoints, specification: desired?.specification)
            let change = Tables.replicas.put(value, at: NestedKey(node.id, id))
            if before?.value != change.value { changes.append(change) }
        }
        // A replica that the previous daemon began to stop may still need its dependencies, which wait for this record to go.
        let gone = reported.keys.filter { id in
            guard machines[id] != nil || clock.now < start + recordsWait, let status = store.status(of: id, on: node.id)
            else { return true }
            return status.state != .known(.deleting) || !hasLiveProcess(status)
        }
        return changes + gone.sorted().map { Tables.replicas.delete(NestedKey(node.id, $0)) }
    }
}

extension PreviousSlotStatus {
    /// The upper limit for restart counts read from the store. Other nodes can write to the store, so a huge value must not
    /// cause an overflow here.
    private static let mostRestarts = 1_000_000_000

    /// - Parameters:
    ///   - time: When the status was reported, in seconds since 1970.
    ///   - process: The container's most recent process, if it has had one.
    init(_ status: ReplicaStatus, at time: Int64, _ process: ObservedTask?) {
        func count(_ reported: Int) -> Int { min(max(reported, 0), Self.mostRestarts) }
        let isNew = status.isOlder(than: process)
        let start = !isNew ? status.startedAt : status.state == .known(.restarting) ? status.nextTry ?? time : time
        let exitedAt = process?.exitedAt
        let (seconds, didOverflow) = (exitedAt ?? 0).subtractingReportingOverflow(start)
        let hasRun = exitedAt != nil && !didOverflow && (isNew || status.state == .known(.running))
        let run = hasRun ? Duration.seconds(min(max(seconds, 0), 86_400)) : nil
        self.init(
            isOver: status.isOver,
            hasFailed: status.state == .known(.failed),
            restartsInARow: count(status.restartsInARow),
            restarts: count(status.restarts),
            reason: status.reason,
            output: status.output ?? [],
            nextTry: status.nextTry ?? 0,
            run: run,
            specification: status.specification
        )
    }
}

extension ReplicaStatus {
    /// Whether `process` was started after this status was reported. That can happen because status writes are delayed
    /// slightly, so a daemon crash can lose the last write.
    func isOlder(than process: ObservedTask?) -> Bool {
        guard let process, [.known(.restarting), .known(.creating), .known(.starting)].contains(state) else {
            return false
        }
        return endedPID != process.pid
    }
}
