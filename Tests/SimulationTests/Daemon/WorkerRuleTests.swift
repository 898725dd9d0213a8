import SimulatedGossip
import StellarCore
import StellarPlanning
import StellarTestKit
import Synchronization
import Testing

@testable import StellarOrchestrator
@testable import StellarSimulator
@testable import StellarState

/// Workers, schedulers and failing health checks lose no work, as on Docker.
struct WorkerRuleTests {
    private static let check = #""health_check": {"command": ["check"], "interval": "1s"}"#

    private static func service(_ name: String, _ arguments: String, _ fields: String = "") -> String {
        let list = arguments.split(separator: " ").map { "\"\($0)\"" }.joined(separator: ", ")
        let more = fields.isEmpty ? "" : ", \(fields)"
        return #"{"name": "\#(name)", "image": "shop", "restart": true, "process": {"args": [\#(list)]}\#(more)}"#
    }

    private static func app(_ services: String...) throws -> App {
        try AppFile.parse(#"{"name": "shop", "services": [\#(services.joined(separator: ", "))]}"#)
    }

    /// Deploys an app, and returns whether that succeeded; nil if it has not ended in time.
    private static func deploy(_ app: App, in cluster: ClusterSimulation, seconds: Int = 40) -> Bool? {
        let result = Mutex<Bool?>(nil)
        cluster.command(seconds: seconds) { apps in
            let hasSucceeded = (try? await apps.create(app) { _ in }) != nil
            result.withLock { $0 = hasSucceeded }
        }
        return result.withLock { $0 }
    }

    @Test(arguments: [false, true]) func anUnhealthyReplicaRestartsOnlyIfItsServiceAsks(asks: Bool) async throws {
        let starts = try await ClusterSimulation.with(1) { cluster in
            try cluster.deploy("1", #"\#(Self.check), "restart_unhealthy": \#(asks)"#, replicas: 1)
            cluster.setSick("1")
            cluster.run(for: .seconds(60))
            return cluster.hosts.flatMap(\.starts).count
        }
        #expect(asks ? starts > 1 : starts == 1)
    }

    /// In the simulation, the check `typo` never passes.
    @Test(arguments: [
        "", #", "replicas": 2"#, #", "endpoints": ["shop.test:80/http"]"#, #", "volumes": ["data:/data"]"#,
    ])
    func aCheckThatHasNeverPassedFailsNoUpdateUnlessItChanges(fields: String) async throws {
        let found = try await ClusterSimulation.with(1) { cluster in
            func deploy(_ version: String, check: String) throws -> Bool? {
                let settings =
                    #""health_check": {"command": ["\#(check)"], "interval": "1s"}, "update": {"progress_deadline": "30s"}"#
                return Self.deploy(
                    try Self.app(Self.service("web", version, settings + fields)),
                    in: cluster,
                    seconds: 60
                )
            }
            cluster.setSick("4")
            let outcomes = try [deploy("1", check: "typo"), deploy("2", check: "typo"), deploy("3", check: "typo")]
            return (outcomes, Set(cluster.versions), try deploy("4", check: "other"))
        }
        #expect(found == ([false, true, true], ["3"], false))
    }

    @Test(arguments: [0, 2, 12], [false, true])
    func onlyAWorkerMayExitAfterEachBatch(seconds: Int, isServer: Bool) async throws {
        let outcomes = try await ClusterSimulation.with(1) { cluster in
            let fields = isServer ? #""ports": ["8080:80"], "update": {"min_healthy_time": "15s"}"# : ""
            return try ["1", "2 exit 0 after \(seconds)", "3 exit 0 after \(seconds)", "4 exit 1 after 2"].map {
                Self.deploy(try Self.app(Self.service("web", $0, fields)), in: cluster, seconds: 60)
            }
        }
        #expect(outcomes == [true, !isServer, !isServer, false])
    }

    enum Change: CaseIterable {
        case update, rename, otherNode, drain
    }

    @Test(arguments: Change.allCases) func aSchedulerNeverRunsTwice(change: Change) async throws {
        let found = try await ClusterSimulation.with(1) { cluster in
            try cluster.deploy("1", replicas: 1)
            let home = cluster.home
            for host in cluster.hosts { host.faults.delays[.stop] = .seconds(4) }
            let node = change == .otherNode ? #""node": "n\#((home + 1) % 3)""# : ""
            let next = try Self.app(Self.service(change == .rename ? "beat" : "web", "2", node))
            if change == .drain {
                cluster.schedule(home, .draining)
            } else {
                _ = Self.deploy(next, in: cluster, seconds: 0)
            }
            let ranTwice = cluster.run(within: .seconds(60), every: .milliseconds(20)) { cluster.versions.count > 1 }
            return (ranTwice, cluster.versions, change == .drain && cluster.home == home)
        }
        #expect(found == (false, [change == .drain ? "1" : "2"], false))
    }

    @Test(arguments: [AppCommand.stop("shop"), .delete("shop")], ["n0", "n1"])
    func dependentsStopFirst(command: AppCommand, node: String) async throws {
        let found = try await ClusterSimulation.with(1) { cluster in
            let app = try Self.app(
                Self.service("db", "db", #""node": "n0""#),
                Self.service("queue", "queue", #""node": "n2", "depends_on": ["db"]"#),
                Self.service("worker", "worker", #""node": "\#(node)", "depends_on": ["queue"]"#)
            )
            _ = Self.deploy(app, in: cluster)
            for host in cluster.hosts where host.running.contains("shop.worker.0") {
                host.faults.delays[.stop] = .seconds(4)
            }
            let atReturn = Mutex<[String]?>(nil)
            cluster.command(seconds: 0) { apps in
                try await apps.commands.run(command) { _ in }
                atReturn.withLock { $0 = cluster.versions }
            }
            var seen = [cluster.versions]
            _ = cluster.run(within: .seconds(30), every: .milliseconds(10)) {
                if seen.last != cluster.versions { seen.append(cluster.versions) }
                return false
            }
            return (seen, atReturn.withLock { $0 })
        }
        #expect(found == ([["db", "queue", "worker"], ["db", "queue"], ["db"], []], []))
    }

    @Test(arguments: [false, true]) func aDependencyOutlastsItsRemovedDependent(crashes: Bool) async throws {
        let lostDatabase = try await ClusterSimulation.with(1) { cluster in
            let web = Self.service("web", "web", #""node": "n0""#)
            let db = Self.service("db", "db", #""node": "n0""#)
            let worker = Self.service("worker", "worker", #""node": "n1", "depends_on": ["db"]"#)
            _ = Self.deploy(try Self.app(web, db, worker), in: cluster)
            cluster.hosts[1].faults.delays[.stop] = .seconds(8)
            _ = Self.deploy(try Self.app(web), in: cluster, seconds: 0)
            let id = ContainerID(app: "shop", service: "worker", replica: 0)
            _ = cluster.run(within: .seconds(60), every: .milliseconds(50)) {
                cluster.lives[0]?.daemon?.store.status(of: id, on: "n1")?.state == .known(.deleting)
            }
            if crashes { cluster.crash(1) }
            func isEarly() -> Bool { cluster.versions.contains("worker") && !cluster.versions.contains("db") }
            let wasEarly = cluster.run(within: .seconds(30), every: .milliseconds(50)) {
                if crashes, cluster.lives[1] == nil, cluster.views(of: 0).count(where: \.isAvailable) < 3 {
                    cluster.restart(1)
                }
                return isEarly()
            }
            cluster.run(for: .seconds(60))
            return (wasEarly, cluster.versions)
        }
        #expect(lostDatabase == (false, ["web"]))
    }

    @Test func aVersionThatIsReplacedWhileItsPredecessorStopsNeverStarts() async throws {
        let found = try await ClusterSimulation.with(1) { cluster in
            try cluster.deploy("1", replicas: 1)
            for host in cluster.hosts { host.faults.delays[.stop] = .seconds(8) }
            try cluster.deploy("2", replicas: 1, seconds: 2)
            cluster.command(on: 1, seconds: 60) { try await $0.rollback("shop", to: "") { _ in } }
            return (cluster.versions, cluster.hosts.flatMap(\.starts).count)
        }
        #expect(found == (["1"], 2))
    }

    @Test func aServiceThatIsStartedWhileItWaitsForItsDependentsKeepsRunning() async throws {
        let found = try await ClusterSimulation.with(1) { cluster in
            let app = try Self.app(
                Self.service("db", "db", #""node": "n0""#),
                Self.service("worker", "worker", #""node": "n1", "depends_on": ["db"]"#)
            )
            _ = Self.deploy(app, in: cluster)
            cluster.hosts[1].faults.delays[.stop] = .seconds(8)
            cluster.command(seconds: 2) { try await $0.commands.run(.stop("shop")) { _ in } }
            cluster.command(on: 2) { try await $0.commands.run(.start("shop")) { _ in } }
            return (cluster.versions, cluster.hosts[0].starts.count)
        }
        #expect(found == (["db", "worker"], 1))
    }
}
