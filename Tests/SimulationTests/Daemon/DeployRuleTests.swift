import SeededRandom
import SimulatedGossip
import StellarCore
import StellarPlanning
import StellarTestKit
import Synchronization
import Testing

@testable import StellarOrchestrator
@testable import StellarSimulator
@testable import StellarState

/// A deploy succeeds only if the new version works, and a broken version ends with the previous one running.
@Suite(.tags(.full))
struct DeployRuleTests {
    enum Change: CaseIterable {
        case update, updateWithVolume, rename, addService
    }

    enum Version: CaseIterable {
        case working, exitsAtOnce, exitsLater, exitsCleanly, answers500

        var arguments: String {
            switch self {
            case .working: #""2""#
            case .exitsAtOnce: #""2", "exit", "1", "after", "0""#
            case .exitsLater: #""2", "exit", "1", "after", "3""#
            case .exitsCleanly: #""2", "exit", "0", "after", "3""#
            case .answers500: #""2", "http-500""#
            }
        }
    }

    enum Fault: CaseIterable {
        case none, nodeOffBefore, nodeOffDuring, driverOffDuring, daemonCrash, linkCut
    }

    private static func service(
        _ name: String,
        _ arguments: String = #""1""#,
        host: String = "shop.test",
        _ more: String = ""
    ) -> String {
        #"{"name": "\#(name)", "image": "shop", "node": "n1", "restart": true, "process": {"args": [\#(arguments)]}, "endpoints": ["\#(host):80/http"]\#(more)}"#
    }

    private static func app(_ services: String...) throws -> App {
        try AppFile.parse(#"{"name": "shop", "services": [\#(services.joined(separator: ", "))]}"#)
    }

    /// Each run of 120 seeds has every combination. The seed also decides the timing.
    @Test(.tags(.soakInParts), arguments: Soak.part(of: 0..<(Soak.minutes.map { $0 * 504 } ?? 20)))
    func outcomeIsTrue(seed: Int) async throws {
        let (change, version) = (Change.allCases[seed % 4], Version.allCases[seed / 4 % 5])
        let fault = Fault.allCases[(seed % 4 + seed / 4 % 5 + seed / 20) % 6]
        let fields =
            change == .updateWithVolume ? #", "volumes": ["data:/data"]"# : #", "replicas": \#(1 + seed % 7 % 3)"#
        let old = Self.service("web", #""1""#, fields)
        let new =
            switch change {
            case .update, .updateWithVolume: try Self.app(Self.service("web", version.arguments, fields))
            case .rename: try Self.app(Self.service("www", version.arguments, fields))
            case .addService: try Self.app(old, Self.service("api", version.arguments, host: "api.test"))
            }
        let wanted = new.services.flatMap { repeatElement($0.process.args, count: $0.replicas).joined() }.sorted()
        let (before, run, hadGap, after, rollout) = try await ClusterSimulation.with(UInt64(seed)) { cluster in
            let first = try Self.app(old)
            cluster.command { try await $0.create(first) { _ in } }
            let before = cluster.versions
            if fault == .nodeOffBefore {
                cluster.powerOff(1)
                cluster.run(for: .seconds(20))
            }
            let run = Mutex<(error: AppError?, versions: [String])?>(nil)
            cluster.command(seconds: 0) { apps in
                do {
                    try await apps.create(new) { _ in }
                    run.withLock { $0 = (nil, cluster.versions) }
                } catch let error as AppError {
                    run.withLock { $0 = (error, cluster.versions) }
                }
            }
            var random = SplitMix64(seed: UInt64(seed))
            let moment = Duration.milliseconds(fault == .none ? 40_000 : Int.random(in: 0...5000, using: &random))
            let hadGap = cluster.run(within: moment, every: .milliseconds(50)) { !cluster.versions.contains("1") }
            let victim = fault == .driverOffDuring ? 0 : 1
            if fault == .nodeOffDuring || fault == .driverOffDuring { cluster.powerOff(victim) }
            if fault == .daemonCrash { cluster.crash(victim) }
            if fault == .linkCut { cluster.cutOff(victim) }
            cluster.run(for: .seconds(40))
            cluster.reconnect()
            cluster.restart(victim)
            cluster.run(for: .seconds(120))
            return (before, run.withLock { $0 }, hadGap, cluster.versions, cluster.rollout)
        }
        let comment: Comment = "\(change), \(version), \(fault): \(String(describing: run))"
        #expect(rollout == nil, comment)
        #expect(run != nil || fault == .driverOffDuring, comment)
        if version != .working || run?.error?.outcome == .rolledBack { #expect(after == before, comment) }
        if let run, run.error == nil {
            #expect(version == .working && run.versions == wanted && after == wanted, comment)
        }
        #expect(after == before || after == wanted, comment)
        guard fault == .none else { return }
        #expect(run?.error?.outcome == (version == .working ? nil : .rolledBack), comment)
        if version != .working, change == .rename { #expect(!hadGap, comment) }
    }

    @Test(arguments: ClusterSimulation.seeds) func earlyReplicaThatCrashesLaterStopsTheRollout(
        seed: UInt64
    ) async throws {
        let found = try await ClusterSimulation.with(seed) { cluster in
            try cluster.deploy("1", replicas: 4)
            try cluster.deploy(#"exit", "1", "after", "14"#, replicas: 4, seconds: 90)
            return cluster.versions
        }
        #expect(found == ["1", "1", "1", "1"])
    }

    @Test(arguments: ClusterSimulation.seeds, ["2", "sick"])
    func repeatedDeployKeepsWaitingForTheNode(seed: UInt64, version: String) async throws {
        let found = try await ClusterSimulation.with(seed) { cluster in
            let fields = #""volumes": ["data:/data"], "health_check": {"command": ["check"], "interval": "1s"}"#
            cluster.setSick("sick")
            try cluster.deploy("1", fields, replicas: 1)
            let home = cluster.home
            cluster.powerOff(home)
            cluster.run(for: .seconds(20))
            for _ in 0..<2 { try cluster.deploy(version, fields, replicas: 1, on: cluster.up[0]) }
            let available = cluster.views(of: cluster.up[0]).availableIDs
            let isWaiting = cluster.shop(on: cluster.up[0])?.isWaitingForNode(available: available)
            cluster.reconnect()
            cluster.restart(home)
            cluster.run(for: .seconds(240))
            return (isWaiting, cluster.versions, cluster.rollout)
        }
        #expect(found == (true, [version == "sick" ? "1" : "2"], nil))
    }

    @Test(arguments: [true, false], [#"2", "http-500"#, "2"])
    func aNodeThatWasAwayKeepsItsOldReplicaUntilTheNewOneHasAnswered(leavesFirst: Bool, version: String) async throws {
        let found = try await ClusterSimulation.with(1) { cluster in
            let fields = #""node": "n1", "endpoints": ["shop.test:80/http"]"#
            try cluster.deploy("1", fields, replicas: 1)
            if leavesFirst {
                cluster.crash(1)
                cluster.run(for: .seconds(20))
            }
            try cluster.deploy(version, fields, replicas: 1, seconds: 0)
            if !leavesFirst {
                _ = cluster.run(within: .seconds(60), every: .milliseconds(10)) { cluster.versions.contains("2") }
                cluster.crash(1)
            }
            cluster.run(for: .seconds(40))
            cluster.restart(1)
            let lostOld = cluster.run(within: .seconds(90), every: .milliseconds(50)) {
                !cluster.versions.contains("1")
            }
            cluster.run(for: .seconds(60))
            return (lostOld, cluster.versions, cluster.rollout)
        }
        #expect(found == (version == "2" ? (true, ["2"], nil) : (false, ["1"], nil)))
    }

    @Test func aRepeatedDeployKeepsTheOldReplicaUntilTheNewOneHasAnswered() async throws {
        let found = try await ClusterSimulation.with(1) { cluster in
            let fields = #""endpoints": ["shop.test:80/http"]"#
            try cluster.deploy("1", fields, replicas: 1)
            for _ in 0..<2 { try cluster.deploy(#"2", "starts-in=8", "http-500"#, fields, replicas: 1, seconds: 2) }
            let lostOld = cluster.run(within: .seconds(90), every: .milliseconds(50)) {
                !cluster.versions.contains("1")
            }
            return (lostOld, cluster.hosts.flatMap(\.starts).count)
        }
        #expect(found == (false, 2))
    }

    @Test func aFirstDeployWhoseURLFailsIsNoTargetForARollback() async throws {
        @Sendable func app(_ arguments: String) throws -> App {
            try Self.app(
                Self.service("db", #""db""#, host: "db.test"),
                Self.service("web", arguments, #", "depends_on": ["db"]"#)
            )
        }
        let target = try await ClusterSimulation.with(1) { cluster in
            cluster.command { _ = try? await $0.create(app(#""1", "http-500""#)) { _ in } }
            cluster.command { try await $0.create(app(#""2""#)) { _ in } }
            return cluster.shop(on: 0).map { ($0.hasSucceeded, $0.release.parent) }
        }
        #expect(target?.0 == true && target?.1 == nil)
    }

    @Test(arguments: [3, 30]) func deployWaitsOnlyForAShortRestart(seconds: Int) async throws {
        let outcome = try await ClusterSimulation.with(1) { cluster in
            @Sendable func app(_ version: Int) throws -> App {
                try Self.app(Self.service("web", "\"\(version)\"", #", "volumes": ["data:/data"]"#))
            }
            cluster.command { try await $0.create(app(1)) { _ in } }
            let outcome = Mutex("unfinished")
            cluster.command(seconds: 0) { apps in
                do {
                    try await apps.create(app(2)) { _ in }
                    outcome.withLock { $0 = "succeeded" }
                } catch let error as AppError {
                    outcome.withLock { $0 = error.outcome == .waitingForNode ? "waiting" : error.message }
                }
            }
            cluster.run(for: .seconds(2))
            cluster.gossip.leave(1)
            cluster.run(for: .seconds(1))
            cluster.crash(1)
            cluster.run(for: .seconds(seconds))
            cluster.restart(1)
            cluster.run(for: .seconds(60))
            return outcome.withLock { $0 }
        }
        #expect(outcome == (seconds == 3 ? "succeeded" : "waiting"))
    }

    @Test(arguments: ClusterSimulation.seeds) func errorThatTheOldVersionHasTooIsAccepted(seed: UInt64) async throws {
        let found = try await ClusterSimulation.with(seed) { cluster in
            for version in ["1", "2"] {
                try cluster.deploy(#"\#(version)", "http-500"#, #""endpoints": ["shop.test:80/http"]"#, replicas: 1)
            }
            return cluster.versions
        }
        #expect(found == ["2", "http-500"])
    }

    @Test(arguments: ClusterSimulation.seeds, ["1", "2"])
    func absentDependencyMattersOnlyIfItChanges(seed: UInt64, database: String) async throws {
        @Sendable func app(web: String, database: String) throws -> App {
            try Self.app(
                Self.service("db", "\"db\(database)\"", host: "db.test", #", "volumes": ["data:/data"]"#),
                Self.service("web", "\"\(web)\"", #", "depends_on": ["db"]"#).replacing("n1", with: "n0")
            )
        }
        let found = try await ClusterSimulation.with(seed) { cluster in
            cluster.command { try await $0.create(app(web: "1", database: "1")) { _ in } }
            cluster.powerOff(1)
            cluster.run(for: .seconds(20))
            cluster.command { _ = try? await $0.create(app(web: "2", database: database)) { _ in } }
            let waiting = cluster.rollout != nil
            cluster.reconnect()
            cluster.restart(1)
            cluster.run(for: .seconds(120))
            return (waiting, cluster.versions)
        }
        #expect(found == (database != "1", ["2", "db\(database)"]))
    }

    @Test(arguments: [(#""8080:1""#, "1"), (#""8080:80", "8081:1""#, "2")])
    func publishedPortThatWorksMustKeepWorking(ports: String, expected: String) async throws {
        let found = try await ClusterSimulation.with(1) { cluster in
            let check = #""health_check": {"command": ["check"]}"#
            try cluster.deploy("1", #"\#(check), "ports": ["8080:80"]"#, replicas: 1)
            try cluster.deploy("2", #"\#(check), "ports": [\#(ports)]"#, replicas: 1, seconds: 60)
            return cluster.versions
        }
        #expect(found == [expected])
    }

    @Test(arguments: ClusterSimulation.seeds) func stoppedServiceStaysStopped(seed: UInt64) async throws {
        let found = try await ClusterSimulation.with(seed) { cluster in
            try cluster.deploy("1")
            cluster.command { try await $0.commands.run(.stop("shop")) { _ in } }
            try cluster.deploy("2", replicas: 2)
            let stopped = cluster.versions
            cluster.command { try await $0.commands.run(.start("shop")) { _ in } }
            return (stopped, cluster.versions)
        }
        #expect(found == ([], ["2", "2"]))
    }
}
