import Logging
import StellarCore
import StellarPlanning
import StellarState
import StellarSystem

/// Makes sure that every running rollout has a ``RolloutDriver``: on the node that ran the command, or else on the app's leader.
///
/// A driver keeps its state in the store, so any node can take over. During a network partition each side may have a driver;
/// ``AppRecords`` decides whose result counts.
struct RolloutController: Sendable {
    /// How often to check, during a rollout, whether its driver's node is still alive.
    private static let period = Duration.seconds(1)
    /// How long to wait before driving a rollout again after an unexpected error, such as a full disk.
    private static let retryDelay = Duration.seconds(15)

    let context: OrchestratorContext
    /// Per-app lock, held while a ``RolloutDriver`` runs, so that this node has at most one driver for each app.
    private let locks = KeyedLock<String>()
    /// A command in the queue drives its own rollout, or is about to replace the current one.
    private let queue: CommandQueue

    init(context: OrchestratorContext, queue: CommandQueue) {
        self.context = context
        self.queue = queue
    }

    /// Drives the rollout that a user's command has started, if any, to its end. It continues even if the calling task is
    /// cancelled.
    ///
    /// - Throws: ``AppError``, also if the rollout is rolled back, stopped or superseded.
    func drive(_ change: CommittedChange, _ progress: @escaping CommandProgressHandler) async throws {
        let (name, write): (String, AppVersion.Write) = (change.command.app, change.write)
        let cache: AppCache = context.cache.current
        guard change.hasBatches, cache.versions[name]?.command == write, cache.apps[name]?.rollout != nil else {
            return
        }
        let watcher: RolloutWatcher = RolloutWatcher(command: change.command, progress: progress)
        do {
            try await context.jobs.perform {
                try await locks.withLock(name) {
                    var driver: RolloutDriver = RolloutDriver(
                        app: name,
                        command: write,
                        context: context,
                        watcher: watcher
                    )
                    try await driver.run()
                }
            }
        } catch {
            throw AppError(of: error)
        }
    }

    /// Drives the rollouts that no user is waiting for, until cancelled.
    func run() async {
        let controller = Controller(failure: "cannot drive rollouts", clock: context.clock, logger: context.logger)
        await controller.run(on: [context.cache.changes()]) {
            let cache = context.cache.current
            let running = cache.apps.filter { $0.value.rollout != nil }.keys
            guard !running.isEmpty else { return }
            controller.wake(after: Self.period)
            let nodes = await context.nodes()
            for name in running where !locks.isHeld(name) && !queue.hasCommand(for: name) {
                guard let version = cache.versions[name],
                    version == context.cache.current.versions[name],
                    AppLeaders.ranking(for: name, among: nodes, preferring: version.driver).first == context.node.id
                else { continue }
                context.jobs.submit { await drive(name, version.command) }
            }
        }
    }

    private func drive(_ name: String, _ command: AppVersion.Write) async {
        try? await locks.withLock(name) {
            do {
                var driver = RolloutDriver(app: name, command: command, context: context, watcher: nil)
                try await driver.run()
                context.logger.notice("rollout completed", metadata: ["app": "\(name)"])
            } catch {
                context.logger.notice(
                    "rollout ended",
                    metadata: ["app": "\(name)", "reason": "\(StellarError(of: error).message)"]
                )
                if !(error is AppError) { try await context.clock.sleep(for: Self.retryDelay) }
            }
        }
    }
}

/// Chooses the node that acts for an app, without an election.
enum AppLeaders {
    /// The healthy nodes, with the leader first.
    static func ranking(for app: String, among nodes: [NodeView], preferring preferred: String?) -> [String] {
        let ids = nodes.ranked(for: app).map(\.id)
        return ids.filter { $0 == preferred } + ids.filter { $0 != preferred }
    }
}
