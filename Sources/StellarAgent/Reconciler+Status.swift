import Logging
package import StellarCore
import StellarState
import StellarStorage
package import StellarStore
import StellarSystem

/// The facts that this node reports of its slots.
extension Reconciler {
    /// A create changes a slot's state several times within tenths of a second; the others need the last of them.
    static let statusDelay = Duration.milliseconds(200)

    /// Reports what changes, until cancelled.
    package nonisolated func reportStatus() async {
        for await _ in statusNews {
            guard (try? await clock.sleep(for: Self.statusDelay)) != nil else { return }
            do {
                _ = try await writeStatus()
            } catch {
                logger.warning(
                    "cannot report what runs here; retrying",
                    metadata: ["reason": "\(Cause(of: error).message)"]
                )
                guard (try? await clock.sleep(for: Self.period)) != nil else { return }
                statusSignal.yield()
            }
        }
    }

    /// Reports what this machine is, until cancelled: again, where this node was forgotten and came back.
    package nonisolated func keepReporting(_ capacity: NodeCapacity) async {
        let (facts, key) = (store.changes(in: StoreBucket.nodes), NodeStatusKeys.infoKey(node.id))
        await report(capacity)
        for await _ in facts where store.entry(key.bucket, key.key)?.isTombstone == true {
            await report(capacity)
        }
    }

    /// Reports what this machine is, where that is not reported yet. The next start tries again.
    package nonisolated func report(_ capacity: NodeCapacity) async {
        let key = NodeStatusKeys.infoKey(node.id)
        guard store.entry(key.bucket, key.key)?.value != capacity.encoded else { return }
        do {
            try await store.write([StoreChange(key, capacity.encoded)])
        } catch {
            logger.warning(
                "cannot report what this machine is",
                metadata: ["reason": "\(Cause(of: error).message)"]
            )
        }
    }

    /// Reports it where this node cannot run containers: other nodes take them over. A containerd that restarts is back before the
    /// second pass.
    func reportTrouble() async {
        let key = NodeStatusKeys.troubleKey(node.id)
        let isReported = store.value(key.bucket, key.key) != nil
        passesInTrouble = problem == nil ? 0 : passesInTrouble + 1
        if let problem, passesInTrouble > 1, !isReported {
            let trouble = NodeTrouble(reason: problem, since: clock.unixSeconds)
            _ = try? await store.write([StoreChange(key, trouble.encoded)])
        } else if problem == nil, isReported {
            _ = try? await store.write([StoreChange(key, nil)])
        }
        await announce(passesInTrouble > 1 && store.trouble(of: node.id) == nil)
    }

    /// Writes what is not reported yet.
    ///
    /// - Returns: What was written.
    func writeStatus() async throws -> [StoreEntry] {
        let changes = statusChanges()
        return changes.isEmpty ? [] : try await store.write(changes, durability: .lazy) { _ in }
    }

    /// Writes what is not reported yet.
    ///
    /// - Returns: The facts of all slots of these apps, whenever they were written.
    package func currentStatus(of apps: Set<String>) async throws -> [StoreEntry] {
        let written = try await writeStatus()
        let present = apps.sorted().flatMap {
            store.entries(StoreBucket.nodes, prefix: NodeStatusKeys.prefix(node.id) + "slots/\($0).")
        }
        return present + written.filter { !present.contains($0) }
    }

    /// Makes known what this node reported as running before its daemon started, where the process is still there. The first pass
    /// finds out the rest.
    package nonisolated func announceKnown() {
        for entry in store.entries(StoreBucket.nodes, prefix: NodeStatusKeys.prefix(node.id) + "slots/") {
            guard let (_, id) = NodeStatusKeys.slot(entry.key.key),
                let fact = entry.value.flatMap({ ReplicaStatus($0) }),
                let process = Int32(exactly: fact.pid), let sample = runner.processes.sample(fact.pid), process > 0,
                !sample.hasEnded
            else { continue }
            directory.set(id, on: node.id, fact.replica)
        }
    }

    private func statusChanges() -> [StoreChange] {
        var reported: [StoreKey: [UInt8]] = [:]
        for entry in store.entries(StoreBucket.nodes, prefix: NodeStatusKeys.prefix(node.id) + "slots/") {
            reported[entry.key] = entry.value
        }
        var changes: [StoreChange] = []
        for (id, status) in statuses.sorted(by: { $0.key < $1.key }) {
            let key = NodeStatusKeys.slotKey(node.id, id)
            let before = reported.removeValue(forKey: key)
            // After a start of the daemon: the last report holds until the first pass.
            if status.state == .waiting, before != nil { continue }
            let desired = machines[id]?.desired
            let endpoints = desired?.slot.service.endpoints ?? []
            let value = ReplicaStatus(status, endpoints: endpoints, specification: desired?.specification).encoded
            if before != value { changes.append(StoreChange(key, value)) }
        }
        return changes + reported.keys.sorted().map { StoreChange($0, nil) }
    }
}

extension SlotPast {
    /// More than any service restarts. The report comes from the store, which other nodes can write.
    private static let mostRestarts = 1_000_000_000

    /// - Parameters:
    ///   - time: when it was reported, in seconds since 1970.
    ///   - process: the last process of the container; nil if it has had no process.
    init(_ fact: ReplicaStatus, at time: Int64, _ process: ObservedTask?) {
        func count(_ reported: Int) -> Int { min(max(reported, 0), Self.mostRestarts) }
        let isNew = fact.isOlder(than: process)
        let start = !isNew ? fact.startedAt : fact.state == .known(.restarting) ? fact.nextTry ?? time : time
        let exitedAt = process?.exitedAt
        let (seconds, isNonsense) = (exitedAt ?? 0).subtractingReportingOverflow(start)
        let hasRun = exitedAt != nil && !isNonsense && (isNew || fact.state == .known(.running))
        let run = hasRun ? Duration.seconds(min(max(seconds, 0), 86_400)) : nil
        self.init(
            isOver: fact.isOver ?? false,
            hasFailed: fact.state == .known(.failed),
            restartsInARow: count(fact.restartsInARow ?? 0),
            restarts: count(fact.restarts),
            reason: fact.reason,
            output: fact.output ?? [],
            nextTry: fact.nextTry ?? 0,
            run: run,
            specification: fact.specification
        )
    }
}

extension ReplicaStatus {
    /// Whether a process was started after this was reported: reports are some tenths of a second late, and the daemon may have
    /// died before.
    func isOlder(than process: ObservedTask?) -> Bool {
        guard let process, [.known(.restarting), .known(.creating), .known(.starting)].contains(state) else {
            return false
        }
        return endedPID != process.pid
    }
}
