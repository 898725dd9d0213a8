import SeededRandom
import StellarTestKit
import Synchronization
import Testing

/// A client that creates, scales and deletes one app at random nodes, and keeps the acknowledged results.
final class AppClient: Sendable {
    let app: String
    private let image: String
    private let cluster: StellarCluster
    private struct State {
        var random: SplitMix64
        /// The replica counts that the app may have now. 0 means that the app does not exist.
        var possible: Set<Int> = [0]
        /// The counts that files have stated, and that were set with `scale`.
        var declared: Set<Int> = []
        var scaled: Set<Int> = []
        /// Whether a delete may have been accepted since the last acknowledged deploy.
        var mayBeDeleted = false
        /// Whether a fault may have stopped a deploy since the last one that succeeded.
        var mayHaveStopped = false
        var isFinished = false
        /// Whether commands on different nodes may be concurrent, in which case any acknowledged one can win.
        var isConcurrent = false
        var history: [String] = []
    }
    private let state: Mutex<State>

    init(app: String, image: String, cluster: StellarCluster, seed: UInt64) {
        self.app = app
        self.image = image
        self.cluster = cluster
        state = Mutex(State(random: SplitMix64(seed: seed)))
    }

    var mayHaveStopped: Bool { state.withLock { $0.mayHaveStopped } }

    func finish() { state.withLock { $0.isFinished = true } }

    /// Pass true during a partition or clock skew, and false once all nodes are connected and in sync again.
    func setConcurrent(_ isConcurrent: Bool) { state.withLock { $0.isConcurrent = isConcurrent } }

    func work() async throws {
        while !state.withLock({ $0.isFinished }) {
            let (wasConcurrent, node, replicas, creates, pause) = state.withLock { state in
                (
                    state.isConcurrent,
                    cluster.nodes.randomElement(using: &state.random) ?? cluster.nodes[0],
                    Int.random(in: 0...4, using: &state.random), Bool.random(using: &state.random),
                    Int.random(in: 0..<300, using: &state.random)
                )
            }
            let command: [String]
            if replicas == 0 {
                command = ["apps", "delete", app]
            } else if creates {
                let file = try node.file("\(app).json", serverApp(app, image, replicas: replicas))
                command = ["apps", "create", "-f", file]
            } else {
                command = ["apps", "scale", "\(app).main", "\(replicas)"]
            }
            let result = try await ChildProcess.run(BuiltProduct.path("sctl"), ["--addr", node.socket] + command)
            state.withLock { state in
                // A file whose count is unchanged keeps an earlier scale.
                let kept = creates && state.declared.contains(replicas) ? state.possible.intersection(state.scaled) : []
                defer { state.possible.formUnion(kept) }
                if replicas > 0, creates { state.declared.insert(replicas) }
                if replicas > 0, !creates { state.scaled.insert(replicas) }
                if replicas == 0, ![2, 4].contains(result.status) { state.mayBeDeleted = true }
                if replicas > 0, creates, ![2, 4].contains(result.status) {
                    let mayLose = wasConcurrent || state.isConcurrent
                    state.mayHaveStopped = result.status != 0 || mayLose && state.mayHaveStopped
                }
                switch result.status {
                // The command was accepted. Exit status 9 means that some replicas are not running yet.
                case 0, 9:
                    // A new app is removed again if none of its replicas ran.
                    let isPerhapsWithdrawn = result.status == 9 && creates && state.possible.contains(0)
                    // A scale on a node that has missed the delete succeeds, but does not bring the app back.
                    if replicas > 0, creates { state.mayBeDeleted = false }
                    var counts: Set = isPerhapsWithdrawn || state.mayBeDeleted ? [0, replicas] : [replicas]
                    // A deploy that was rolled back has the count of an earlier version.
                    if result.status == 9, creates, result.errors.contains("rolled back") {
                        counts.formUnion(state.declared.union(state.possible))
                    }
                    if wasConcurrent || state.isConcurrent {
                        state.possible.formUnion(counts)
                    } else {
                        state.possible = counts
                    }
                // The command was rejected and had no effect.
                case 2, 4: break
                default: state.possible.insert(replicas)
                }
                let last = result.errors.split(separator: "\n").last ?? ""
                state.history.append(
                    "\(node.name) \(command.dropFirst().joined(separator: " ")): \(result.status) \(last)"
                )
            }
            try await Task.sleep(for: .milliseconds(pause))
        }
    }

    /// Waits until the app has one of the possible numbers of replicas, and returns it.
    func outcome(_ round: Int) async throws -> Int {
        let possible = state.withLock { $0.possible }
        do {
            return try await eventually("\(app) is as acknowledged", within: .seconds(300), every: .milliseconds(500)) {
                let count = try await cluster.places(of: app).count
                let isListed = try await cluster.nodes[0].apps().contains { $0[0] == app }
                guard possible.contains(count), isListed == (count > 0) else { return nil }
                guard isListed else { return 0 }
                // While replicas are still being removed, their number can pass through another possible one.
                let file = try await cluster.nodes[0].run("apps", "inspect", app, "--format", "file").output
                let desired = file.firstMatch(of: /"replicas"\s*:\s*(\d+)/).flatMap { Int($0.1) } ?? 1
                return desired == count ? count : nil
            }
        } catch {
            let places = try await cluster.places(of: app).map { "\($0.id) on \($0.node.name)" }
            let history = state.withLock { $0.history }
            Issue.record("round \(round), \(app): runs \(places), allowed \(possible.sorted()), after \(history)")
            throw error
        }
    }
}

extension StellarCluster {
    /// Waits until all nodes reflect the clients' acknowledged commands. Call this after the clients and faults have
    /// stopped.
    ///
    /// - Returns: The replica count of each app.
    func haveOutcomes(of clients: [AppClient], _ round: Int, _ words: String) async throws -> [String: Int] {
        try await seeEachOther()
        var apps: [String: Int] = [:]
        for client in clients { apps[client.app] = try await client.outcome(round) }
        try await isWhole(apps, words, mayHaveStopped: clients.filter(\.mayHaveStopped).map(\.app))
        return apps
    }

    /// Deletes the apps that have replicas.
    func delete(_ apps: [String: Int], at node: Node) async throws {
        for (app, replicas) in apps where replicas > 0 { try await node.sctl("apps", "delete", app) }
    }
}
