import StellarCore
import StellarPlanning
import StellarState
import Synchronization
import Testing

@testable import StellarOrchestrator
@testable import StellarSimulator

/// A simulated cluster whose app `shop` has a service `db` with the volume `shop.data`.
///
/// The simulation runs on its own thread, where `#expect` cannot find the test. So tests use ``expect(_:_:sourceLocation:)``.
final class DatabaseCluster: @unchecked Sendable {  // why: one thread runs a simulation
    static let volume = VolumeID(app: "shop", name: "data")

    let cluster: ClusterSimulation
    private var failures: [(message: String, location: SourceLocation)] = []

    private init(_ cluster: ClusterSimulation) {
        self.cluster = cluster
    }

    /// Runs `body` on three nodes. No acknowledged write may be lost meanwhile.
    ///
    /// - Parameter app: deployed first. By default, the database runs on n0.
    /// - Parameter armNodes: the numbers of the nodes with an arm64 CPU.
    static func with(
        _ app: App = shop(),
        armNodes: Set<Int> = [],
        sourceLocation: SourceLocation = #_sourceLocation,
        _ body: @escaping @Sendable (DatabaseCluster) -> Void
    ) async throws {
        for seed in ClusterSimulation.seeds {
            let test = try await ClusterSimulation.inOwnThread { directory in
                let test = DatabaseCluster(ClusterSimulation(seed: seed, directory: directory))
                defer { test.cluster.end() }
                for number in 0..<3 {
                    var node = Node(id: "n\(number)", capacity: SimulatedDaemon.largeMachine)
                    if armNodes.contains(number) { node.capacity?.platform = "linux/arm64" }
                    test.cluster.add(node)
                }
                test.wait(10)
                test.run(on: 0, sourceLocation: sourceLocation) { try await $0.create(app) { _ in } }
                test.wait(5)
                body(test)
                // A standby update may have frozen the database just now.
                _ = test.cluster.run(within: .seconds(60)) { test.cluster.volumeDifferences().isEmpty }
                for violation in test.cluster.ledger.violations + test.cluster.volumeDifferences() {
                    test.failures.append(("\(violation)", sourceLocation))
                }
                return test
            }
            for (message, location) in test.failures {
                Issue.record("seed \(seed): \(message)", sourceLocation: location)
            }
        }
    }

    static func shop(_ change: (inout Service) -> Void = { _ in }) -> App {
        var service = Service(name: "db", image: "docker.io/library/db:latest")
        service.restart = .always
        service.update.minHealthyTime = .zero
        service.volumes = [Volume(name: "data", destination: "/data")]
        change(&service)
        return App(name: "shop", services: [service])
    }

    // MARK: Acting

    func wait(_ seconds: Int) { cluster.run(for: .seconds(seconds)) }

    /// Runs a command until it ends or its daemon crashes.
    ///
    /// - Returns: its error message, or nil if it succeeded.
    @discardableResult
    func attempt(on node: Int = 2, _ body: @escaping @Sendable (Orchestrator) async throws -> Void) -> String? {
        guard let life = cluster.lives[node], let apps = life.daemon?.apps else { return "the daemon is down" }
        let result = Mutex<String??>(nil)
        cluster.task(life) {
            do {
                try await body(apps)
                result.withLock { $0 = .some(nil) }
            } catch {
                result.withLock { $0 = StellarError(of: error).message }
            }
        }
        _ = cluster.run(within: .seconds(300)) { !life.isAlive || result.withLock { $0 != nil } }
        return result.withLock { $0 } ?? "the command did not end"
    }

    /// Runs a command that must succeed, or that must fail with a message that contains `refusal`.
    func run(
        on node: Int = 2,
        refusal: String? = nil,
        sourceLocation: SourceLocation = #_sourceLocation,
        _ body: @escaping @Sendable (Orchestrator) async throws -> Void
    ) {
        let error = attempt(on: node, body)
        guard let refusal else { return expect(error, nil, sourceLocation: sourceLocation) }
        expect(error ?? "success", contains: refusal, sourceLocation: sourceLocation)
    }

    func run(_ command: OperatorCommand, refusal: String? = nil, sourceLocation: SourceLocation = #_sourceLocation) {
        if let volume = command.removedVolume { cluster.volumeLedger.deleted.insert(volume) }
        run(refusal: refusal, sourceLocation: sourceLocation) { try await command.run(with: $0.volumes) }
    }

    func run(_ command: AppCommand, refusal: String? = nil, sourceLocation: SourceLocation = #_sourceLocation) {
        run(refusal: refusal, sourceLocation: sourceLocation) { try await $0.commands.run(command) { _ in } }
    }

    func deploy(_ app: App, refusal: String? = nil, sourceLocation: SourceLocation = #_sourceLocation) {
        run(.deploy(app), refusal: refusal, sourceLocation: sourceLocation)
    }

    /// Does what `sctl rollback shop` does, with `--yes` if `confirms` is true.
    func rollBack(confirms: Bool = false, refusal: String? = nil, sourceLocation: SourceLocation = #_sourceLocation) {
        run(refusal: refusal, sourceLocation: sourceLocation) {
            try await $0.rollback("shop", to: "", confirms: confirms) { _ in }
        }
    }

    func move(to node: String?, refusal: String? = nil, sourceLocation: SourceLocation = #_sourceLocation) {
        run(refusal: refusal, sourceLocation: sourceLocation) {
            _ = try await $0.volumes.move("shop", to: node) { _ in }
        }
    }

    /// Has n2 move the volume to n1, and calls `fault` when the move reaches `step`.
    ///
    /// - Returns: the move's error message, or nil if it succeeded.
    @discardableResult
    func move(at step: VolumeProgress.Step, _ fault: @escaping @Sendable () -> Void) -> String? {
        let isDue = Mutex(true)
        return attempt { [cluster] apps in
            _ = try await apps.volumes.move("shop", to: "n1") { progress in
                guard progress.step == step, isDue.withLock({ exchange(&$0, with: false) }) else { return }
                cluster.after(0, fault)
            }
        }
    }

    // MARK: Observing

    /// The running replicas, such as `shop.db.0 on n0`.
    var running: [String] {
        cluster.hosts.enumerated().flatMap { index, host in host.running.map { "\($0) on n\(index)" } }
    }

    /// The role of each node's data of `shop.data`, or `none`.
    var roles: [String] { cluster.hosts.map { $0.disk.volumes[Self.volume]?.status.role.rawValue ?? "none" } }

    /// The number of items in each node's trash.
    var trash: [Int] { cluster.hosts.map(\.disk.trash.count) }

    func writes(on node: Int, to volume: VolumeID = volume) -> Int {
        cluster.hosts[node].disk.contents(of: volume)?.writeCount ?? 0
    }

    /// The reason in the status of `shop.db.0` on a node.
    func reason(on node: Int) -> String {
        let key = NestedKey("n\(node)", ContainerID(app: "shop", service: "db", replica: 0))
        return cluster.lives[node]?.daemon?.store.get(key, from: Tables.replicas)?.reason ?? ""
    }

    func expect<Value: Equatable>(_ actual: Value, _ expected: Value, sourceLocation: SourceLocation = #_sourceLocation)
    {
        if actual != expected { failures.append(("expected \(expected), found \(actual)", sourceLocation)) }
    }

    func expect(_ text: String, contains part: String, sourceLocation: SourceLocation = #_sourceLocation) {
        if !text.contains(part) { failures.append(("expected \"\(part)\" in \"\(text)\"", sourceLocation)) }
    }
}
