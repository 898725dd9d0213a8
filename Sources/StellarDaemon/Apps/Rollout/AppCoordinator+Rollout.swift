import Logging
import StellarAgent
import StellarCore
import StellarState
import StellarStore
import StellarSystem

/// Which node drives which rollout: the one that took the command, or another where that one is gone.
///
/// All that a driver knows is in the app's record, so any node can go on with it. Each turn is a write that gives way to later
/// commands (``AppVersion``); two nodes that both take themselves for the driver do no harm.
extension AppCoordinator {
    /// How often to look whether the driver of a rollout lives.
    private static let driverPeriod = Duration.seconds(1)

    /// Runs a command, and brings the rollout to its end that it began or changed. Both go on when the caller is cancelled.
    ///
    /// - Parameters:
    ///   - occasion: For the replicas that do not change.
    ///   - service: Whose change the command waits for; nil for all.
    ///   - startsBroken: New replicas that do not work are started again first.
    /// - Throws: ``AppError``; also where the app is not as the command said: it was rolled back or is paused, or another command
    ///   came.
    func rollingOut(
        _ name: String,
        _ occasion: Occasion,
        waitingFor service: String? = nil,
        startsBroken: Bool = false,
        _ progress: @escaping Progress,
        _ body: @escaping @Sendable () async throws -> AppVersion
    ) async throws -> AppVersion {
        try await driven.during(name) {
            let version = try await command(name, body)
            let after = book.current
            guard after.versions[name]?.command == version.command, let rollout = after.apps[name]?.rollout,
                rollout.state == .running, service.map(rollout.isChanging) ?? true
            else { return version }
            do {
                try await reconciler.queue.perform {
                    try await rolling.withLock(name) {
                        var driver = RolloutDriver(name, version.command, self, occasion, progress)
                        driver.startsBroken = startsBroken
                        try await driver.run()
                    }
                }
            } catch {
                throw AppError(of: error)
            }
            return version
        }
    }

    /// Drives the rollouts whose commands this node took, and those whose drivers are gone, until cancelled.
    func driveRollouts() async {
        let changes = book.changes()
        await driveOwnRollouts()
        for await _ in changes { await driveOwnRollouts() }
    }

    /// Returns when no rollout is under way in the cluster.
    private func driveOwnRollouts() async {
        let clock = reconciler.clock
        while hasRollouts {
            for (name, version) in await ownRollouts() where !rolling.isHeld(name) && !driven.contains(name) {
                reconciler.queue.submit { await drive(name, version.command) }
            }
            guard (try? await clock.sleep(for: Self.driverPeriod)) != nil else { return }
        }
    }

    private func drive(_ name: String, _ command: AppVersion.Write) async {
        do {
            try await rolling.withLock(name) {
                var driver = RolloutDriver(name, command, self, .noticed) { _ in }
                try await driver.run()
            }
            logger.notice("rollout completed", metadata: ["app": "\(name)"])
        } catch {
            logger.notice("rollout ended", metadata: ["app": "\(name)", "reason": "\(Cause(of: error).message)"])
            guard !(error is AppError) else { return }
            // This node cannot write, for example.
            try? await rolling.withLock(name) { try await reconciler.clock.sleep(for: Reconciler.period) }
        }
    }

    private var hasRollouts: Bool { book.current.apps.values.contains { $0.rollout?.state == .running } }

    /// The rollouts that this node is to drive.
    private func ownRollouts() async -> [(String, AppVersion)] {
        let book = book.current
        let live = await nodes().filter { $0.isAvailable && !$0.isUnfit }.map(\.id)
        return book.apps.compactMap { name, desired in
            guard desired.rollout?.state == .running, let version = book.versions[name] else { return nil }
            let last = version.turn?.origin ?? version.origin
            let driver = live.contains(last) ? last : Self.caretaker(of: name, among: live)
            return driver == own.id ? (name, version) : nil
        }
    }

    /// The node that takes care of an app whose own is gone: the same on all nodes that see the same ones alive (rendezvous hashing,
    /// Thaler and Ravishankar 1998).
    static func caretaker(of app: String, among nodes: [String]) -> String? { caretakers(of: app, among: nodes).first }

    /// The same, and who comes after it.
    static func caretakers(of app: String, among nodes: [String]) -> [String] {
        nodes.map { (fingerprint(of: "\(app) \($0)"), $0) }.sorted { $0 < $1 }.map(\.1)
    }
}
