import SeededRandom
import SimulatedGossip
import StellarCore
import StellarOrchestrator
import StellarPlanning
import StellarState
import StellarStore

/// Sends random commands for a few apps to random nodes.
struct SimulatedClients {
    private var random: SplitMix64
    private let focus: DaemonScenario.Focus
    private var apps: [String] { focus == .everything ? ["blog", "mail", "shop"] : ["shop"] }

    init(seed: UInt64, focus: DaemonScenario.Focus) {
        self.focus = focus
        random = SplitMix64(seed: seed)
    }

    mutating func run(for duration: Duration, _ cluster: ClusterSimulation) {
        let end = cluster.time + duration.inNanoseconds
        while true {
            let pause = Int64.random(in: 100_000_000...4_000_000_000, using: &random)
            guard cluster.time + pause < end else { break }
            cluster.run(for: .nanoseconds(pause))
            command(cluster)
        }
        cluster.run(for: .nanoseconds(end - cluster.time))
    }

    private mutating func command(_ cluster: ClusterSimulation) {
        guard let index = cluster.up.randomElement(using: &random), let app = apps.randomElement(using: &random)
        else { return }
        let kind: CommandLedger.Command.Kind =
            switch Int.random(in: focus == .everything ? 0..<9 : -5..<7, using: &random) {
            case -5: .stop
            case -4, -3: .start
            case -2, -1: .rollback
            case 0..<4: .create(newApp(app))
            case 4: .scale(service: "web", replicas: Int.random(in: 1...5, using: &random))
            case 5: .restart
            case 8:
                .move(
                    "\(app).db.0.data",
                    to: "n\(Int.random(in: 0..<cluster.count, using: &random))"
                )
            default: .delete
            }
        cluster.give(kind, about: app, on: index)
    }

    private mutating func newApp(_ name: String) -> App {
        let names = focus == .rollouts || Bool.random(using: &random) ? ["web"] : ["db", "web"]
        return App(name: name, services: names.map { newService($0) })
    }

    private mutating func newService(_ name: String) -> Service {
        let isMissing = Int.random(in: 0..<16, using: &random) == 0
        let number = Int.random(in: 1...3, using: &random)
        let image = isMissing ? "\(SimulatedHost.missingImage)/app:latest" : "docker.io/library/image-\(number):latest"
        var service = Service(name: name, image: image)
        service.replicas = Int.random(in: 1...4, using: &random)
        service.restart = .always
        service.network = Int.random(in: 0..<8, using: &random) != 0
        service.process.args = ["run"]
        if name == "db" { service.volumes = [Volume(name: "data", destination: "/data", scope: .replica)] }
        let parallel: Int = Int.random(in: 1...3, using: &random)
        // Without a stated size, the batches may grow.
        if parallel > 1 { service.update.maxParallel = parallel }
        service.lostAfter = .seconds([0, 5, 30].randomElement(using: &random) ?? 30)
        service.runsOnce = Int.random(in: 0..<4, using: &random) == 0
        if Bool.random(using: &random) { service.update.order = .stopFirst }
        if Bool.random(using: &random) {
            service.healthCheck = HealthCheck(probe: .exec(command: ["check"]), interval: .seconds(2), retries: 2)
        }
        guard focus == .rollouts else { return service }
        service.update.minHealthyTime = .seconds(1)
        service.lostAfter = .seconds([2, 5, 10].randomElement(using: &random) ?? 5)
        service.onReturn = Bool.random(using: &random) ? .keepOriginal : .keepReplacement
        service.update.onFailure = UpdatePolicy.FailureAction.allCases.randomElement(using: &random)
        if !service.runsOnce, Int.random(in: 0..<8, using: &random) == 0 {
            (service.isGlobal, service.replicas) = (true, 1)
        }
        return service
    }
}

extension ClusterSimulation {
    /// Starts a command on a node, if its daemon is running, and records the outcome in the ledger.
    func give(_ kind: CommandLedger.Command.Kind, about app: String, on index: Int) {
        guard let life = lives[index], let daemon = life.daemon else { return }
        let command = CommandLedger.Command(app: app, kind: kind, node: index, time: self.time)
        let number = self.ledger.begin(command)
        if case .volume(let command) = kind, let volume = command.removedVolume { volumeLedger.deleted.insert(volume) }
        task(life) {
            var outcome: CommandLedger.Command.Outcome
            let before = daemon.store.entries(in: Tables.overrides, under: app)
            do { outcome = .acknowledged(try await Self.result(of: kind, app, daemon.apps)) } catch {
                outcome = .failed(AppError(of: error))
            }
            let cache = daemon.apps.context.cache.current
            if command.isOverride, case .acknowledged = outcome {
                let written = daemon.store.entries(in: Tables.overrides, under: app).filter {
                    $0.origin == daemon.store.node && !before.contains($0)
                }
                outcome = .acknowledged(written.map { AppVersion.Write($0) }.min())
                self.ledger.noteOverrides(written, of: number, appCreatedAt: cache.apps[app]?.createdAt)
            }
            let report = command.isOverride ? nil : Self.report(of: outcome, app: app, cache)
            self.ledger.end(number, outcome, at: self.time, report: report)
        }
    }

    /// How a command's rollout ended, if the command's result says so.
    private static func report(
        of outcome: CommandLedger.Command.Outcome,
        app: String,
        _ cache: AppCache
    ) -> CommandLedger.RolloutReport? {
        guard let desired = cache.apps[app], let command = cache.versions[app]?.command else { return nil }
        switch outcome {
        case .acknowledged(command): break
        case .failed(let error) where error.outcome == .rolledBack || error.outcome == .stopped: break
        default: return nil
        }
        return CommandLedger.RolloutReport(desired, command: command)
    }

    private static func result(
        of kind: CommandLedger.Command.Kind,
        _ app: String,
        _ apps: Orchestrator
    ) async throws -> AppVersion.Write? {
        let command: AppCommand
        switch kind {
        case .create(let app): command = .deploy(app)
        case .scale(let service, let replicas): command = .scale("\(app).\(service)", replicas: replicas)
        case .delete: command = .delete(app)
        case .rollback: return try await apps.rollback(app, to: "") { _ in }
        case .restart:
            try await apps.restarts.restart(app) { _ in }
            return nil
        case .stop: command = .stop(app)
        case .start: command = .start(app)
        case .move(let name, let node):
            _ = try await apps.volumes.move(name, to: node) { _ in }
            return nil
        case .volume(let command):
            try await command.run(with: apps.volumes)
            return nil
        }
        return try await apps.commands.run(command) { _ in }
    }
}
