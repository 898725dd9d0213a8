import StellarCore
import Synchronization

/// Carries out the steps of ``SiteWaves``. Each site's task records its own news, so no step is based on old news.
final class SiteWaveDriver: Sendable {
    private let waves: Mutex<SiteWaves>
    private let changes: AsyncStream<Void>
    private let wake: AsyncStream<Void>.Continuation

    init(_ sites: [String]) {
        waves = Mutex(SiteWaves(sites))
        (changes, wake) = AsyncStream<Void>.makeStream(bufferingPolicy: .bufferingNewest(1))
    }

    /// The sites that have not begun.
    var remaining: [String] { waves.withLock { $0.remaining } }

    /// Updates the sites, and returns once each one that has begun has finished. Call this once.
    ///
    /// - Parameters:
    ///   - entries: One for each site.
    ///   - findOnline: Returns the sites that are online now.
    ///   - update: Updates a site. It passes its progress to ``record(_:at:)``.
    func run<Entry: Sendable, Outcome: Sendable>(
        _ entries: [Entry],
        named name: (Entry) -> String,
        findOnline: () async -> Set<String>,
        update: @escaping @Sendable (Entry, _ isOnline: Bool) async -> (Outcome, SiteWaves.Verdict)
    ) async -> [Outcome] {
        await withTaskGroup(of: Outcome.self, returning: [Outcome].self) { group in
            var news: AsyncStream<Void>.Iterator = changes.makeAsyncIterator()
            steps: while !Task.isCancelled {
                switch waves.withLock({ $0.next() }) {
                case .begin(let site, let isOnline):
                    guard let entry = entries.first(where: { name($0) == site }) else { break steps }
                    group.addTask { [self] in
                        let (outcome, verdict): (Outcome, SiteWaves.Verdict) = await update(entry, isOnline)
                        change { $0.record(verdict, of: site) }
                        return outcome
                    }
                case .chooseWave:
                    let online: Set<String> = await findOnline()
                    waves.withLock { $0.chooseWave(online: online) }
                case .wait: _ = await news.next()
                case .end: break steps
                }
            }
            var outcomes: [Outcome] = []
            for await outcome in group { outcomes.append(outcome) }
            return outcomes
        }
    }

    /// Notes that a site is live or failing. If its node never reports that it is live, the next wave waits for its verdict.
    func record(_ event: DeployEvent, at site: String) {
        guard case .status(let status) = event else { return }
        if status.live != nil { change { $0.record(SiteWaves.Phase.live, of: site) } }
        if status.state == .failed { change { $0.record(SiteWaves.Phase.failing, of: site) } }
    }

    private func change(_ body: (inout SiteWaves) -> Void) {
        waves.withLock { body(&$0) }
        wake.yield()
    }
}
