import SimulatedGossip
import StellarCore
import StellarPlanning
import StellarTestKit
import Testing

@testable import StellarMonitoring
@testable import StellarOrchestrator
@testable import StellarSimulator
@testable import StellarState
@testable import StellarStore

/// A command on a node that is cut off changes only what it names.
@Suite(.tags(.full)) struct ConcurrentCommandTests {
    enum Step: Sendable {
        case deploy(String, replicas: Int = 2)
        case run(AppCommand)
        case scale(Int)
        case rotate, rollBack
    }

    /// The app starts at version 1, after version 0. The majority acts first.
    struct Case: Sendable {
        var majority: [Step]
        var isolated: [Step]
        /// The version of each replica of `web` in the end, and `k` for the one of `kiosk`.
        var running: String
        var secret = "old"
        var lost: [String] = []
    }

    private static let stopKiosk = Step.run(.stop("shop.kiosk"))
    private static let delete = Step.run(.delete("shop"))

    static let cases: [Case] = [
        Case(majority: [.deploy("2"), .rotate], isolated: [.scale(3)], running: "222k", secret: "new"),
        Case(majority: [delete], isolated: [stopKiosk, .rotate], running: ""),
        Case(majority: [delete, .deploy("2")], isolated: [stopKiosk], running: "22k"),
        Case(majority: [.deploy("2")], isolated: [.rotate, .run(.delete("shop.kiosk"))], running: "22", secret: "new"),
        Case(majority: [.scale(4), .rotate], isolated: [stopKiosk], running: "1111", secret: "new"),
        Case(majority: [.rollBack], isolated: [.scale(1), .rotate], running: "0k", secret: "new"),
        Case(majority: [.scale(3), stopKiosk, .rotate], isolated: [.deploy("2")], running: "222", secret: "new"),
        Case(majority: [.run(.delete("shop.kiosk")), .rotate], isolated: [], running: "11", secret: "new"),
        Case(majority: [.scale(4), .deploy("bad", replicas: 3), .deploy("2")], isolated: [], running: "2222k"),
        Case(majority: [.scale(4)], isolated: [.deploy("2", replicas: 1)], running: "2k"),
        Case(majority: [.run(.stop("shop.web"))], isolated: [.scale(3)], running: "k"),
        Case(majority: [.deploy("2")], isolated: [.deploy("bad"), .scale(3)], running: "222k"),
        Case(majority: [.deploy("2")], isolated: [.rollBack], running: "00k", lost: ["2"]),
        Case(majority: [.deploy("2")], isolated: [.deploy("3")], running: "33k", lost: ["2"]),
        Case(majority: [.deploy("1", replicas: 3)], isolated: [.deploy("2")], running: "22k", lost: ["1"]),
        Case(majority: [.deploy("1", replicas: 3)], isolated: [.deploy("2", replicas: 3)], running: "222k"),
    ]

    private static func shop(_ version: String, replicas: Int) throws -> App {
        try AppFile.parse(
            """
            {"name": "shop", "services": [
             {"name": "web", "image": "shop", "replicas": \(replicas), "restart": true, "secrets": ["key"],
              "update": {"progress_deadline": "20s"},
              "process": {"args": ["\(version)"]}, "health_check": {"command": ["check"], "interval": "1s"}},
             {"name": "kiosk", "image": "shop", "restart": true, "process": {"args": ["k"]}}]}
            """
        )
    }

    private static func setSecret(to value: String, with apps: Orchestrator) async throws {
        let command = try await apps.secrets.set("key", of: "shop", to: Array(value.utf8), replaces: true)
        if let command { try await apps.commands.run(command) { _ in } }
    }

    private static func perform(_ steps: [Step], on node: Int, in cluster: ClusterSimulation) {
        for step in steps {
            cluster.command(on: node, seconds: 60) { apps in
                switch step {
                case .deploy(let version, let replicas):
                    try await apps.create(shop(version, replicas: replicas)) { _ in }
                case .run(let command): try await apps.commands.run(command) { _ in }
                case .scale(let count): try await apps.scale("shop.web", to: count) { _ in }
                case .rotate: try await setSecret(to: "new", with: apps)
                case .rollBack: try await apps.rollback("shop", to: "") { _ in }
                }
            }
        }
    }

    /// Runs the steps of both sides, and ends the partition.
    private static func run(_ test: Case, in cluster: ClusterSimulation) {
        for host in cluster.hosts { host.faults.sickArgument = "bad" }
        cluster.command(seconds: 5) { try await setSecret(to: "old", with: $0) }
        perform([.deploy("0"), .deploy("1")], on: 0, in: cluster)
        cluster.cutOff(2)
        cluster.run(for: .seconds(60))
        perform(test.majority, on: 0, in: cluster)
        perform(test.isolated, on: 2, in: cluster)
        cluster.reconnect()
    }

    private static func snapshot(of cluster: ClusterSimulation) -> ClusterSnapshot? {
        cluster.lives[1]?.daemon.map {
            ClusterSnapshot(members: [], cache: $0.apps.context.cache, certificates: [:], now: 0)
        }
    }

    @Test(arguments: cases) func commandsOfBothSidesAreMerged(test: Case) async throws {
        let found: (running: String, secrets: [[UInt8]?], lost: [String]?) = try await ClusterSimulation.with(1) {
            cluster in
            Self.run(test, in: cluster)
            cluster.run(for: .seconds(180))
            let store = cluster.lives[1]?.daemon?.store
            let versions = cluster.hosts.flatMap { host in
                host.running.compactMap { host.containers[$0]?.service.secretVersions["key"] }
            }
            let secrets = versions.map { store?.secret("key", version: $0, of: "shop")?.bytes }
            let lost = Self.snapshot(of: cluster)?.lostDeploys.flatMap {
                $0.release.app.service(named: "web")?.process.args ?? []
            }
            return (cluster.versions.joined(), secrets, lost)
        }
        let expected = [[UInt8]?](repeating: Array(test.secret.utf8), count: test.running.count { $0 != "k" })
        #expect(found.running == test.running)
        #expect(found.secrets == expected)
        #expect(found.lost == test.lost)
    }

    @Test func theMajorityNeverGoesBackEvenBriefly() async throws {
        let hasChanged = try await ClusterSimulation.with(1) { cluster in
            Self.run(Self.cases[0], in: cluster)
            let before = cluster.shop(on: 0)?.release.hash
            return cluster.run(within: .seconds(90), every: .milliseconds(20)) {
                cluster.shop(on: 0)?.release.hash != before
            }
        }
        #expect(!hasChanged)
    }

    @Test func aLostDeployAlertsUntilTheNextOneAndStaysInTheHistory() async throws {
        let found: [Int?] = try await ClusterSimulation.with(1) { cluster in
            func alerts(after step: Step) -> Int? {
                Self.perform([step], on: 0, in: cluster)
                return Self.snapshot(of: cluster)?.alerts.count { $0.kind == Alert.deployLost }
            }
            Self.run(Case(majority: [.deploy("2")], isolated: [.deploy("3")], running: ""), in: cluster)
            cluster.run(for: .seconds(120))
            let counts = [alerts(after: .scale(1)), alerts(after: .deploy("3"))]
            let history = cluster.lives[1]?.daemon.map { AppHistory(of: "shop", in: $0.store) }
            return counts + [history?.revisions.count { $0.wasLost }]
        }
        #expect(found == [1, 0, 1])
    }

    @Test(arguments: [false, true]) func aLostRemovalAlertsAndKeepsTheHistory(isCreatedAgain: Bool) async throws {
        let found: [[String]] = try await ClusterSimulation.with(1) { cluster in
            func alerts() -> [String] {
                Self.snapshot(of: cluster)?.alerts.map(\.kind).filter { $0.hasSuffix("_lost") }.sorted() ?? []
            }
            let majority = isCreatedAgain ? [Self.delete, .deploy("4")] : [Self.delete]
            Self.run(Case(majority: majority, isolated: [.deploy("2")], running: ""), in: cluster)
            cluster.run(for: .seconds(120))
            let history = cluster.lives[1]?.daemon.map { AppHistory(of: "shop", in: $0.store).revisions } ?? []
            let before = alerts()
            Self.perform([.rollBack], on: 0, in: cluster)
            return [
                before, history.flatMap { $0.release.app.service(named: "web")?.process.args ?? [] }, cluster.versions,
                alerts(),
            ]
        }
        #expect(found[0] == (isCreatedAgain ? [Alert.deployLost, Alert.removalLost] : [Alert.removalLost]))
        #expect(found[1].joined() == (isCreatedAgain ? "4210" : "210"))
        #expect(found[2].joined() == "11k")
        #expect(found[3].isEmpty)
    }

    @Test func aDeployThatLosesToARemovalAlerts() async throws {
        let found: [Int?] = try await ClusterSimulation.with(1) { cluster in
            func alerts(after steps: [Step], age: Int64 = 0) -> Int? {
                Self.perform(steps, on: 0, in: cluster)
                guard var snapshot = Self.snapshot(of: cluster) else { return nil }
                snapshot.now = (snapshot.removedDeploys.first?.time ?? 0) + age
                return snapshot.alerts.count { $0.kind == Alert.deployLost }
            }
            Self.run(Case(majority: [.deploy("2")], isolated: [Self.delete], running: ""), in: cluster)
            cluster.run(for: .seconds(120))
            return [
                alerts(after: []), alerts(after: [], age: 86_400), alerts(after: [.deploy("3")]),
                alerts(after: [Self.delete]),
            ]
        }
        #expect(found == [1, 0, 0, 0])
    }

    @Test func aRemovalThatHoldsLeavesNoRecords() async throws {
        let left: [String]? = try await ClusterSimulation.with(1) { cluster in
            Self.run(Case(majority: [Self.delete], isolated: [.scale(3), .rotate], running: ""), in: cluster)
            cluster.run(for: .seconds(180))
            return cluster.lives[1]?.daemon.map { daemon in
                [StoreBucket.removals, StoreBucket.rollouts, StoreBucket.overrides].flatMap {
                    daemon.store.entries($0)
                }.map(\.key.key)
            }
        }
        #expect(left == [])
    }
}
