import StellarCore
import StellarSimulation
import StellarState
import StellarStore

/// Clients that give commands about a few apps at random nodes.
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
        guard let index = cluster.up.randomElement(using: &random), let life = cluster.lives[index],
            let daemon = life.daemon, let app = apps.randomElement(using: &random)
        else { return }
        let kind: CommandLedger.Command.Kind =
            switch Int.random(in: focus == .everything ? 0..<8 : -5..<7, using: &random) {
            case -5: .rollout(.pause)
            case -4, -3: .rollout(.resume)
            case -2: .rollout(.undo)
            case -1: .rollback
            case 0..<4: .create(newApp(app))
            case 4: .scale(service: "web", replicas: Int.random(in: 1...5, using: &random))
            case 5: .restart
            default: .delete
            }
        let command = CommandLedger.Command(app: app, kind: kind, node: index, time: cluster.time)
        let number = cluster.ledger.begin(command)
        cluster.task(life) {
            do {
                cluster.ledger.end(number, .acknowledged(try await Self.give(kind, app, daemon.apps)))
            } catch {
                cluster.ledger.end(number, .failed(Cause(of: error)))
            }
        }
    }

    private static func give(
        _ kind: CommandLedger.Command.Kind,
        _ app: String,
        _ apps: AppCoordinator
    ) async throws -> AppVersion? {
        switch kind {
        case .create(let app): return try await apps.create(app) { _ in }
        case .scale(let service, let replicas):
            return try await apps.scale("\(app).\(service)", to: replicas) { _ in }
        case .delete: return try await apps.delete(app) { _ in }
        case .rollout(let change): return try await apps.rollout(app, change) { _ in }
        case .rollback: return try await apps.rollback(app, to: "") { _ in }
        case .restart:
            try await apps.restart(app) { _ in }
            return nil
        }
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
        service.update.maxParallel = Int.random(in: 1...3, using: &random)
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
        service.update.onFailure = UpdatePolicy.FailureAction.allCases.randomElement(using: &random) ?? .rollback
        if !service.runsOnce, Int.random(in: 0..<8, using: &random) == 0 {
            (service.isGlobal, service.replicas) = (true, 1)
        }
        return service
    }
}
