import SimulatedGossip
import StellarCore
import StellarPlanning
import StellarTestKit

@testable import StellarAgent
@testable import StellarDaemon
@testable import StellarOrchestrator
@testable import StellarSimulator
@testable import StellarState

/// A simulated cluster with one app, `shop`, for single-fault tests. Each process gets the app's version as its
/// argument.
extension ClusterSimulation {
    /// `make soak` runs more seeds.
    static let seeds: ClosedRange<UInt64> = 1...Soak.either(1, long: 20)

    /// Runs `body` on three nodes that are ready to grant leases. It runs on its own thread, so it must return the
    /// values to check.
    static func with<Result: Sendable>(
        _ seed: UInt64,
        _ body: @escaping @Sendable (ClusterSimulation) throws -> Result
    ) async throws -> Result {
        try await inOwnThread { directory in
            let cluster = ClusterSimulation(seed: seed, directory: directory)
            defer { cluster.end() }
            for _ in 0..<3 { cluster.add() }
            cluster.run(for: .seconds(120))
            return Swift.Result { try body(cluster) }
        }.get()
    }

    /// Issues a command and advances the simulation.
    func command(on node: Int = 0, seconds: Int = 40, _ body: @escaping @Sendable (Orchestrator) async throws -> Void) {
        guard let life = lives[node], let apps = life.daemon?.apps else { return }
        task(life) { try? await body(apps) }
        run(for: .seconds(seconds))
    }

    /// - Parameters:
    ///   - fields: Additional fields of the service, in JSON.
    ///   - replicas: nil for a global service.
    func deploy(
        _ version: String,
        _ fields: String = "",
        replicas: Int? = 3,
        on node: Int = 0,
        seconds: Int = 40
    ) throws {
        let app = try Self.shop(version, fields, replicas: replicas)
        command(on: node, seconds: seconds) { try await $0.create(app) { _ in } }
    }

    static func shop(_ version: String, _ fields: String = "", replicas: Int? = 3) throws -> App {
        let count = replicas.map { #""replicas": \#($0), "# } ?? ""
        let text = """
            {"name": "shop", "services": [{"name": "web", "image": "shop", \(count)"restart": true,
             "process": {"args": ["\(version)"]}\(fields.isEmpty ? "" : ", " + fields)}]}
            """
        return try AppFile.decode(JSONReader.read(Array(text.utf8), maximumSize: .max))
    }

    /// The app's desired state, as one node knows it.
    func shop(on node: Int) -> DesiredApp? { lives[node]?.daemon?.reconciler.cache.current.apps["shop"] }

    /// The versions of all running replicas.
    var versions: [String] {
        hosts.flatMap { host in host.running.flatMap { host.containers[$0]?.service.process.args ?? [] } }.sorted()
    }

    /// How many replicas each node runs.
    var counts: [Int] { hosts.map(\.running.count) }

    /// The first node that runs a replica.
    var home: Int { counts.firstIndex { $0 > 0 } ?? 0 }

    var rollout: Rollout.Phase? { up.first.flatMap { shop(on: $0)?.rollout?.phase } }

    /// The number of replicas that are moving to another node.
    var moves: Int {
        up.first.flatMap { lives[$0]?.daemon?.apps.context.cache.current.apps["shop"]?.movesUnderWay.count } ?? 0
    }

    func setSick(_ version: String) { for host in hosts { host.faults.sickArgument = version } }
    func cutOff(_ node: Int) { gossip.network.groups[node] = 1 }
    func reconnect() { gossip.network.groups = [:] }
}
