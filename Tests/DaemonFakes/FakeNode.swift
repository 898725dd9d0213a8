import StellarCore
import StellarPlanning
import StellarStore
import StellarTestKit

@testable import StellarAgent
@testable import StellarDaemon
@testable import StellarSimulator
@testable import StellarState

/// A reconciler on a simulated host with a real database. Running it again simulates a daemon restart.
struct FakeNode: Sendable {
    let host: SimulatedHost
    let database: Database
    static let id = "n1"

    static func with(_ host: SimulatedHost = .sample(), _ body: (FakeNode) async throws -> Void) async throws {
        try await TemporaryDirectory.with { path in
            let database = try await Database.open(path: path + "/test.db")
            try await body(FakeNode(host: host, database: database))
            await database.close()
        }
    }

    /// Runs the daemon during `body`.
    func run<Result: Sendable>(
        awaitsOthers: @escaping @Sendable () async -> Bool = { false },
        recordsWait: Duration = .seconds(3600),
        _ body: @Sendable (SimulatedDaemon) async throws -> Result
    ) async throws -> Result {
        let node = Node(id: Self.id, address: "127.0.0.1:9000")
        let daemon = try await SimulatedDaemon(
            node,
            on: host,
            database: database,
            peers: FakePeers(
                remote: { _ in NoNode() },
                members: { NodeView.all([], own: node) },
                isWaiting: awaitsOthers
            ),
            recordsWait: recordsWait
        )
        return try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { await daemon.runControlPlane() }
            let result = try await body(daemon)
            group.cancelAll()
            return result
        }
    }

    /// Descriptions of the stored apps and slots; empty if there are none.
    func stored() async throws -> [String] {
        try await database.read { connection in
            let ips = try Buckets(connection).entries(in: StoreBucket.network, prefix: "ips.").map {
                "address \($0.key)"
            }
            var apps: [String] = []
            try Entries(connection).each { entry, _ in
                if entry.key.bucket == StoreBucket.apps, !entry.isTombstone { apps.append("app \(entry.key.key)") }
            }
            let journal = try Journal(connection).entries().map { "journal \($0.subject) \($0.operation)" }
            return ips + apps + journal
        }
    }
}

/// A peer for single-node tests. Every call to it fails.
struct NoNode: AppNode {
    struct Called: Error {}

    func responds() -> Bool { true }

    func records(of app: String, differentFrom known: AppVersion?) async -> AppRecords? { nil }

    func store(_ records: AppRecords) throws { throw Called() }

    func resolve(_ image: String, _ policy: PullPolicy?) async throws -> ResolvedImage { throw Called() }

    func prepare(_ images: [Slot], _ progress: @escaping ProgressHandler) async throws -> AppOutcome { throw Called() }

    func apply(
        _ record: AppRecords,
        _ occasion: Occasion,
        by requester: Requester,
        _ progress: @escaping ProgressHandler
    ) async throws -> AppOutcome {
        throw Called()
    }

    func lastLines(of id: ContainerID, since: Int64) -> [String] { [] }

    func perform(
        _ request: VolumeRequest,
        by requester: Requester,
        _ progress: @escaping VolumeProgressHandler
    ) async throws -> [StoreEntry] {
        throw Called()
    }

    func restart(_ ids: [ContainerID], _ progress: @escaping ProgressHandler) async throws -> AppOutcome {
        throw Called()
    }
}

extension App {
    /// An app of services, with one replica each by default.
    static func sample(_ name: String = "demo", _ services: [Service]) -> App { App(name: name, services: services) }
}

extension Service {
    static func sample(
        _ name: String,
        image: String = "docker.io/library/img:latest",
        replicas: Int = 1,
        restart: RestartPolicy = .always
    ) -> Service {
        var service = Service(name: name, image: image)
        service.replicas = replicas
        service.restart = restart
        service.process.args = ["run"]
        // Update all replicas at once, without delay. Rollout tests override this.
        service.update.maxParallel = AppFile.maximumReplicas
        service.update.order = .stopFirst
        service.update.minHealthyTime = .zero
        // Rescheduling tests override this too.
        service.lostAfter = .seconds(86_400)
        return service
    }
}
