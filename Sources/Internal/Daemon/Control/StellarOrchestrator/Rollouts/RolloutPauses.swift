import StellarCore
import StellarPlanning
import StellarState
import StellarSystem

/// Makes a rollout wait for its nodes and their links. A user does not wait for long: the pause then throws, and the
/// ``RolloutController`` takes over.
struct RolloutPauses {
    private static let linkBackoff: Backoff = Backoff(from: .seconds(5), to: .seconds(60))

    private let app: String
    private let context: OrchestratorContext
    private let watcher: RolloutWatcher?
    /// The last pause for a broken link.
    private var linkDelay: Duration = .zero

    init(app: String, context: OrchestratorContext, watcher: RolloutWatcher?) {
        self.app = app
        self.context = context
        self.watcher = watcher
    }

    /// Pauses before the next try, for longer each time.
    mutating func waitForLink(because reason: String) async throws {
        if let watcher { throw watcher.waitingForNode(because: "\(app) is waiting, because \(reason)") }
        linkDelay = Self.linkBackoff.delay(after: linkDelay)
        try await context.clock.sleep(for: linkDelay)
    }

    mutating func resetBackoff() { linkDelay = .zero }

    /// Waits until one of `services` has a replica on a reachable node, or the app changes.
    ///
    /// - Returns: false if it has only paused briefly, because the nodes' daemons may be restarting.
    func wait(forNodesOf services: Set<String>, in desired: DesiredApp, _ version: AppVersion) async throws -> Bool {
        var nodes: [NodeView] = await context.nodes()
        if desired.expectsReturn(of: services, among: nodes) {
            try await context.clock.sleep(for: RolloutMonitor.period)
            return false
        }
        if let watcher {
            throw watcher.waitingForNode(because: desired.absence(of: services.min() ?? "", among: nodes))
        }
        repeat {
            try await context.clock.sleep(for: RolloutMonitor.period)
            nodes = await context.nodes()
        } while context.cache.current.versions[app] == version
            && services.allSatisfy { desired.isAbsent($0, available: nodes.availableIDs) }
        return true
    }
}
