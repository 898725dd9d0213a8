import SimulatedGossip
import StellarGossip
import StellarStore
import Synchronization

/// The simulation's event loop. It runs all ready jobs, then advances to the next gossip event or timer.
extension ClusterSimulation {
    func run(for duration: Duration) {
        let end = time + duration.inNanoseconds
        runJobs()
        while case let next = min(timers.nextTime ?? .max, gossip.nextEventTime ?? .max), next <= end {
            if let timer = timers.nextTime, timer <= next, let (moment, body) = timers.popFirst() {
                gossip.advance(to: moment)
                body()
            } else {
                gossip.runNextEvent()
            }
            runJobs()
            compareCaches()
        }
        gossip.advance(to: end)
    }

    /// Nanoseconds between cache checks. An app cache may lag briefly, so only a mismatch seen twice in a row counts.
    private static let comparisonInterval: Int64 = 2_000_000_000

    /// Periodically checks each daemon's app cache against its store, even while faults are active.
    private func compareCaches() {
        guard time >= nextComparison else { return }
        nextComparison = time + Self.comparisonInterval
        // Containers also write while their daemon is idle or down.
        for host in hosts { host.state.withLock { $0.writeToVolumes() } }
        let found = up.flatMap { index in lives[index]?.daemon.map { cacheDifferences(index, $0) } ?? [] }
        ledger.add(found.filter { cacheDifferences.contains($0.detail) })
        cacheDifferences = Set(found.map(\.detail))
    }

    /// Runs until a condition holds, checking it every `step`.
    ///
    /// - Returns: whether it held within `limit`.
    func run(within limit: Duration, every step: Duration = .milliseconds(500), until condition: () -> Bool) -> Bool {
        let end = time + limit.inNanoseconds
        while !condition() {
            guard time < end else { return false }
            run(for: step)
        }
        return true
    }

    private func runJobs() {
        deliverReports()
        while scheduler.runNext() {
            if let first = crashes.firstIndex(where: { $0.count <= scheduler.count }) {
                crash(crashes.remove(at: first).node)
            }
            deliverReports()
        }
    }

    /// Delivers gossip messages and membership changes to each node's store and orchestrator.
    private func deliverReports() {
        for (index, report) in gossip.takeReports() {
            if case .event = report { lives[index]?.nodeChanges.continuation.yield() }
            guard let receive = lives[index]?.report else { continue }
            switch report {
            case .message(let bytes): receive(.message(bytes))
            case .event(.joined(let member)), .event(.updated(let member)): receive(.alive(member.name))
            case .event(.left(let member)), .event(.failed(let member)): receive(.lost(member.name))
            case .event: break
            }
        }
    }

    /// Runs `body` as a task of the given daemon process. The task stops running if that process crashes.
    func task(_ life: SimulatedLife, _ body: @escaping @Sendable () async -> Void) {
        Task(executorPreference: life.executor) { await body() }
    }

    /// Runs `body` after a delay in simulated time.
    func after(_ nanoseconds: Int64, _ body: @escaping () -> Void) { timers.insert(body, at: time + nanoseconds) }
}
