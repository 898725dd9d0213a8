import StellarCore
import StellarState
import StellarStore
import StellarSystem
import Synchronization

/// Repeats the doctor's checks while the daemon runs, so that a fault reaches the user even if it begins months later.
///
/// Problems go to the store, for alerts, deploys and `sctl why`. Warnings appear only in the node's health.
final class HostWatch: Sendable {
    private static let interval = Duration.seconds(60)
    /// So that a fix shows soon.
    private static let intervalWithProblems = Duration.seconds(10)
    /// Each query starts a systemd service, which writes to the journal.
    private static let clockInterval = Duration.seconds(3600)
    /// Keeps the checks out of the daemon's startup.
    private static let delay = Duration.seconds(2)

    private let context: DaemonContext
    private let store: ReplicatedStore
    private let findings = Mutex<[Finding]>([])

    init(context: DaemonContext, store: ReplicatedStore) {
        self.context = context
        self.store = store
    }

    func run() async {
        context.problems.register(.node) { self.lines(.problem) }
        context.warnings.register(.node) { self.lines(.warning) }
        let examiner = HostExaminer(configuration: context.configuration)
        var pause = Self.delay
        var nextClockCheck = context.clock.now
        var suspected: Set<Finding> = []
        while (try? await context.clock.sleep(for: pause)) != nil {
            var seen = await examiner.examineRunningNode()
            if context.clock.now >= nextClockCheck {
                seen.isClockSynchronized = await examiner.isClockSynchronized()
                if seen.isClockSynchronized == true { nextClockCheck = context.clock.now + Self.clockInterval }
            }
            let found = seen.hostFindings
            guard !Task.isCancelled else { return }
            // A check can fail once for a passing reason, as when its container stops.
            findings.withLock { $0 = found.filter { $0.grade != .problem || suspected.contains($0.withoutDetail) } }
            suspected = Set(found.filter { $0.grade == .problem }.map(\.withoutDetail))
            try? await store.update(context.node.id, in: Tables.hostProblems, to: lines(.problem).nonEmpty)
            pause = suspected.isEmpty ? Self.interval : Self.intervalWithProblems
        }
    }

    private func lines(_ grade: Finding.Grade) -> [String] {
        findings.withLock { $0.filter { $0.grade == grade }.map(\.summary) }
    }
}
