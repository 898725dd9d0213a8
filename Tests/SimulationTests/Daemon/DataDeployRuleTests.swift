import SeededRandom
import SimulatedGossip
import StellarCore
import StellarPlanning
import StellarState
import StellarTestKit
import Testing

@testable import StellarOrchestrator
@testable import StellarSimulator

/// No deploy leaves an app with data worse off than Docker would. The tests judge by the processes that the hosts ran.
@Suite(.tags(.full))
struct DataDeployRuleTests {
    /// How a version of a service behaves. A process writes to its volumes, and so migrates them, while it runs.
    enum Behaviour: CaseIterable {
        case works, neverStarts, crashes, startsSlowly
    }

    private static func service(
        _ name: String,
        _ version: Int,
        _ behaviour: Behaviour = .works,
        volume: Bool = false
    ) -> Service {
        var service = Service(name: name, image: "docker.io/library/\(name):\(version)", restart: .always)
        service.process.args = [name, "\(version)"]
        service.healthCheck = HealthCheck(probe: .exec(command: ["check"]), interval: .seconds(5), retries: 2)
        if volume { service.volumes = [Volume(name: "data", destination: "/data")] }
        switch behaviour {
        case .works: break
        case .neverStarts: service.process.env = ["BAD=1"]
        case .crashes: service.process.args += ["exit", "1", "after", "3"]
        case .startsSlowly: service.process.args += ["starts-in=25"]
        }
        return service
    }

    private static func shop(_ services: Service...) -> App { App(name: "shop", services: services) }

    private static func with(_ app: App, _ body: @escaping @Sendable (DatabaseCluster) -> Void) async throws {
        try await DatabaseCluster.with(app) { test in
            for host in test.cluster.hosts { host.badVariables = ["BAD=1"] }
            body(test)
        }
    }

    /// Random deploys and faults. Once a version has run on the volume, no older one may start.
    @Test(.tags(.soakInParts), arguments: Soak.part(of: 0..<(Soak.minutes.map { $0 * 24 } ?? 8)))
    func dataIsNeverDowngraded(seed: Int) async throws {
        try await Self.with(Self.shop(Self.service("app", 1, volume: true), Self.service("helper", 1))) { test in
            var random = SplitMix64(seed: UInt64(seed))
            for version in 2...4 {
                let behaviours = (0..<2).compactMap { _ in Behaviour.allCases.randomElement(using: &random) }
                let app = Self.shop(
                    Self.service("app", version, behaviours[0], volume: true),
                    Self.service("helper", version, behaviours[1])
                )
                let victim = Int.random(in: 0..<3, using: &random)
                let fault = Int.random(in: 0..<4, using: &random)
                test.cluster.after(Int64.random(in: 0...8_000_000_000, using: &random)) {
                    if fault == 1 { test.cluster.crash(victim) }
                    if fault == 2 { test.cluster.reboot(victim) }
                    if fault == 3 { test.cluster.cutOff(victim) }
                }
                test.attempt { try await $0.create(app) { _ in } }
                test.wait(20)
                test.cluster.reconnect()
                test.cluster.restart(victim)
                test.wait(30)
            }
            let versions = test.starts.filter { $0.id.service == "app" && $0.process.env.isEmpty }.map {
                $0.process.args[1]
            }
            test.expect(versions, versions.sorted())
            test.deploy(Self.shop(Self.service("app", 5, volume: true), Self.service("helper", 5)))
            test.wait(20)
            test.expect(test.programs, ["app 5", "helper 5"])
        }
    }

    @Test(
        arguments: [
            (.neverStarts, nil, "was rolled back", [1, 2, 1]), (.crashes, nil, "was not rolled back", [1, 2]),
            (.crashes, .rollback, "was rolled back", [1, 2, 1]), (.startsSlowly, nil, nil, [1, 2]),
        ] as [(Behaviour, UpdatePolicy.FailureAction?, String?, [Int])]
    )
    func anUpgradeIsRolledBackOnlyBeforeItWrites(
        example: (Behaviour, UpdatePolicy.FailureAction?, String?, [Int])
    ) async throws {
        try await Self.with(Self.shop(Self.service("app", 1, volume: true))) { test in
            var next = Self.service("app", 2, example.0, volume: true)
            next.update.onFailure = example.1
            test.deploy(Self.shop(next), refusal: example.2)
            test.expect(
                zip([""] + test.started, test.started).filter { $0 != $1 }.map(\.1),
                example.3.map { "app \($0)" }
            )
        }
    }

    @Test(arguments: ["migrated", "stateless", "same image", "pause"])
    func aFailedHelperDowngradesNothingThatMayHaveMigrated(kind: String) async throws {
        let database = Self.service("db", 1, volume: ["migrated", "same image"].contains(kind))
        try await Self.with(Self.shop(database, Self.service("app", 1), Self.service("helper", 1))) { test in
            var app = Self.service("app", 2)
            var helper = Self.service("helper", 2, .crashes)
            if kind == "same image" { helper.image = app.image }
            if kind == "pause" { app.update.onFailure = .pause }
            let stays = ["migrated", "pause"].contains(kind)
            test.deploy(Self.shop(database, app, helper), refusal: stays ? "was not rolled back" : "was rolled back")
            test.expect(test.programs.contains("app 2"), stays)
            guard kind == "migrated" else { return }
            test.deploy(
                Self.shop(database, Self.service("app", 3, .neverStarts), Self.service("helper", 1)),
                refusal: "what an earlier failed deploy has left"
            )
            test.expect(test.programs, ["app 2", "db 1", "helper 1"])
            test.rollBack(refusal: "may have migrated")
            test.rollBack(confirms: true)
            test.expect(test.programs, ["app 1", "db 1", "helper 1"])
        }
    }

    @Test(arguments: [Volume.Scope.app, .replica, nil]) func onlyASharedVolumeLetsVersionsOverlap(
        scope: Volume.Scope?
    ) async throws {
        @Sendable func app(_ version: Int, _ behaviour: Behaviour = .works) -> App {
            var service = Self.service("app", version, behaviour, volume: true)
            service.volumes[0].scope = scope
            service.update.order = .startFirst
            return Self.shop(service)
        }
        try await Self.with(app(1)) { test in
            for version in 2...3 {
                test.cluster.after(15_000_000_000) { test.expect(test.programs.count, scope == .app ? 2 : 1) }
                test.deploy(app(version, .startsSlowly))
            }
            guard scope == .app else { return }
            test.deploy(app(4, .neverStarts), refusal: "was rolled back")
            test.expect(test.started.count { $0 == "app 3" }, 1)
        }
    }

    @Test(arguments: [false, true], [false, true])
    func aMistypedCheckLeavesTheContainerInService(hadCheck: Bool, restartsDaemon: Bool) async throws {
        var first = Self.service("db", 1, volume: true)
        if !hadCheck { first.healthCheck = nil }
        try await Self.with(Self.shop(first)) { test in
            var next = Self.service("db", 1, volume: true)
            next.healthCheck?.probe = .exec(command: ["typo"])
            if restartsDaemon {
                test.cluster.after(3_000_000_000) { test.cluster.crash(0) }
                test.cluster.after(3_500_000_000) { test.cluster.restart(0) }
            }
            for tenth: Int64 in 0..<200 {
                test.cluster.after(tenth * 100_000_000) {
                    let id = ContainerID(app: "shop", service: "db", replica: 0)
                    test.expect(test.cluster.lives[1]?.daemon?.store.status(of: id, on: "n0")?.replica?.isServing, true)
                }
            }
            test.deploy(Self.shop(next), refusal: "previous version, which is running")
            test.wait(30)
            test.expect(test.started, ["db 1"])
        }
    }

    @Test func anOldVersionThatFailsIsNotReportedAsRunning() async throws {
        var service = Self.service("db", 1, volume: true)
        service.process.env = ["OLD=1"]
        let old = Self.shop(service)
        try await Self.with(old) { test in
            test.deploy(Self.shop(Self.service("db", 2, .crashes, volume: true)), refusal: "may have migrated")
            for host in test.cluster.hosts { host.badVariables = ["OLD=1"] }
            test.deploy(old, refusal: "which is what an earlier failed deploy has left")
        }
    }

    @Test(arguments: [0, 6] as [Int64]) func aFullDiskKeepsTheWorkingContainer(afterSeconds: Int64) async throws {
        try await Self.with(Self.shop(Self.service("db", 1, volume: true))) { test in
            var next = Self.service("db", 1, volume: true)
            next.process.env = ["A=1"]
            next.preStart = [PreStartStep(command: ["step", "exit", "0", "after", "10"])]
            test.cluster.after(afterSeconds * 1_000_000_000) { test.cluster.hosts[0].isImageDiskFull = true }
            test.deploy(Self.shop(next), refusal: "is full")
            test.expect(test.programs, ["db 1"])
            test.expect(test.started.count { $0 == "db 1" }, 1)
        }
    }

    /// If the app has no other node, that node may only be cut off, and finishing the deploy by itself.
    @Test(arguments: [("n1", "the step may still have run"), ("n0", "continues when the node is back")])
    func aStepWhoseNodeDiesEndsTheCommand(nodeOfHelper: String, refusal: String) async throws {
        @Sendable func shop(_ app: Service) -> App {
            var (app, helper) = (app, Self.service("helper", 1))
            app.node = "n0"
            helper.node = nodeOfHelper
            return Self.shop(app, helper)
        }
        try await Self.with(shop(Self.service("app", 1))) { test in
            var next = Self.service("app", 2)
            next.preStart = [PreStartStep(command: ["step", "exit", "0", "after", "100"])]
            let start = test.cluster.time
            test.cluster.after(8_000_000_000) { test.cluster.powerOff(0) }
            test.deploy(shop(next), refusal: refusal)
            test.expect(test.cluster.time - start < 70_000_000_000, true)
        }
    }

    @Test func aNodeThatIsCutOffDuringItsMigrationIsNotDowngraded() async throws {
        try await Self.with(Self.shop(Self.service("app", 1, volume: true))) { test in
            var next = Self.service("app", 2, volume: true)
            next.preStart = [PreStartStep(command: ["step", "exit", "0", "after", "15"])]
            test.cluster.after(8_000_000_000) { test.cluster.cutOff(0) }
            test.deploy(Self.shop(next), refusal: "continues when the node is back")
            test.cluster.reconnect()
            test.wait(90)
            test.expect(test.started, ["app 1", "step exit", "app 2"])
        }
    }

    /// The node with the data upgrades it on its own side of a partition, where the deploy then fails.
    @Test(arguments: [false, true]) func theOtherSideOfAPartitionDowngradesNothing(failsThere: Bool) async throws {
        @Sendable func helper(_ version: Int) -> Service {
            var helper = Self.service("helper", version)
            helper.node = "n1"
            if version > 1, failsThere { helper.process.args += ["exit", "1", "after", "30"] }
            return helper
        }
        try await Self.with(Self.shop(Self.service("app", 1, volume: true), helper(1))) { test in
            var next = Self.service("app", 2, .crashes, volume: true)
            next.preStart = [PreStartStep(command: ["step", "exit", "0", "after", "10"])]
            test.cluster.after(8_000_000_000) { test.cluster.cutOff(0) }
            test.attempt { [next] in try await $0.create(Self.shop(next, helper(2))) { _ in } }
            test.wait(60)
            test.cluster.reconnect()
            test.wait(90)
            let versions = test.started.filter { $0.hasPrefix("app") }
            test.expect(versions.contains("app 2") && versions == versions.sorted(), true)
        }
    }

    /// The helper fails when the node with the data has just come back, and is about to start the new image.
    @Test(arguments: [0, 700, 1400] as [Int64])
    func aNodeThatReturnsAsTheDeployFailsIsNotDowngraded(milliseconds: Int64) async throws {
        @Sendable func shop(_ version: Int, _ behaviour: Behaviour) -> App {
            var (app, helper) = (Self.service("app", version, volume: true), Self.service("helper", version, behaviour))
            app.node = "n0"
            helper.node = "n1"
            return Self.shop(app, helper)
        }
        try await Self.with(shop(1, .works)) { test in
            test.cluster.cutOff(0)
            test.wait(10)
            func failHelperAfterReturn() {
                guard test.cluster.shop(on: 0)?.rollout != nil else {
                    return test.cluster.after(10_000_000, failHelperAfterReturn)
                }
                test.cluster.after(milliseconds * 1_000_000) {
                    for key in test.cluster.hosts[1].running { test.cluster.endProcess(key, on: 1, status: 1) }
                }
            }
            test.cluster.after(5_000_000_000) { test.cluster.reconnect() }
            failHelperAfterReturn()
            test.deploy(shop(2, .startsSlowly), refusal: "may have migrated")
            test.wait(30)
            test.expect(test.started.filter { $0.hasPrefix("app") }, ["app 1", "app 2"])
        }
    }

    /// The user's own image migrates the database, and fails only as a worker.
    @Test(arguments: [UpdatePolicy.Order.startFirst, .stopFirst], [nil, UpdatePolicy.FailureAction.rollback])
    func theVersionThatWorksKeepsServingIfTheOldOneCannotStart(
        order: UpdatePolicy.Order,
        action: UpdatePolicy.FailureAction?
    ) async throws {
        var first = Self.service("app", 1)
        first.process.env = ["SCHEMA=1"]
        first.update.order = order
        try await Self.with(Self.shop(first)) { test in
            for host in test.cluster.hosts { host.badVariables = ["SCHEMA=1"] }
            var app = Self.service("app", 2)
            app.update.order = order
            app.update.onFailure = action
            var worker = Self.service("worker", 2)
            worker.process.env = ["SCHEMA=1"]
            worker.dependsOn = ["app": .healthy]
            let goesBack = order == .startFirst || action == .rollback
            test.deploy(
                Self.shop(app, worker),
                refusal: goesBack ? "ran before failed too" : "that would stop shop.app"
            )
            guard order == .startFirst || action == nil else { return test.expect(test.programs, []) }
            test.expect(test.programs, ["app 2"])
            test.run(.stop("shop"))
            test.expect(test.programs, [])
            test.run(.start("shop.app"))
            test.expect(test.programs, ["app 2"])
        }
    }

    @Test func aHalfUpgradedAppCanBeTakenDown() async throws {
        @Sendable func shop(_ version: Int, _ behaviour: Behaviour = .works) -> App {
            var app = Self.service("app", version, behaviour, volume: true)
            app.replicas = 2
            app.volumes[0].scope = .replica
            app.update.minHealthyTime = .seconds(5)
            var agent = Self.service("agent", version)
            agent.isGlobal = true
            return Self.shop(app, agent)
        }
        try await Self.with(shop(1)) { test in
            test.deploy(shop(2, .crashes), refusal: "was not rolled back")
            test.run(.stop("shop"))
            test.run(AppCommand.delete("shop.agent"))
            test.attempt { try await $0.commands.run(.start("shop")) { _ in } }
            test.wait(40)
            // Each replica comes back with the version that its data has.
            let starts = Dictionary(grouping: test.starts.filter { $0.id.service == "app" }, by: \.id.replica)
            test.expect(
                starts.values.map { Set($0.suffix(2).map { $0.process.args[1] }) }.sorted {
                    $0.contains("1") && !$1.contains("1")
                },
                [["1"], ["2"]]
            )
            test.run(.stop("shop"))
            test.expect(test.programs, [])
            test.run(.deploy(shop(3), extent: DeployExtent(startsStopped: true)))
            test.expect(test.programs, ["agent 3", "agent 3", "agent 3", "app 3", "app 3"])
        }
    }

    @Test func repeatingAStoppedDeployLeavesTheWorkingReplicaAlone() async throws {
        @Sendable func shop(_ version: Int, _ behaviour: Behaviour = .works) -> App {
            var app = Self.service("app", version, behaviour, volume: true)
            app.replicas = 2
            app.volumes[0].scope = .replica
            app.update.minHealthyTime = .seconds(5)
            return Self.shop(app)
        }
        try await Self.with(shop(1)) { test in
            for _ in 0..<3 {
                test.deploy(shop(2, .crashes), refusal: "shop.app.1 failed")
                test.wait(10)
                test.expect(test.starts.filter { $0.id.replica == 0 }.map { $0.process.args[1] }, ["1"])
                test.expect(test.programs.first, "app 1")
            }
        }
    }

    @Test func aServiceThatIsStoppedWhileItsDeployWaitsStaysStopped() async throws {
        try await Self.with(Self.shop(Self.service("app", 1, volume: true))) { test in
            let home = test.cluster.hosts.firstIndex { !$0.running.isEmpty } ?? 0
            let other = (home + 1) % 3
            let second = Self.shop(Self.service("app", 2, volume: true))
            test.cluster.powerOff(home)
            test.wait(40)
            test.run(on: other, refusal: "when the node is back") {
                try await $0.commands.run(.deploy(second)) { _ in }
            }
            test.run(on: other) { try await $0.commands.run(.stop("shop")) { _ in } }
            test.cluster.reconnect()
            test.cluster.restart(home)
            test.wait(40)
            test.expect(test.programs, [])
            test.rollBack(confirms: true)
            test.run(.start("shop"))
            test.expect(test.programs, ["app 1"])
            test.expect(test.started.contains("app 2"), false)
        }
    }

    @Test(arguments: [false, true]) func aMigrationInMountedCodeIsNotInterrupted(helperFails: Bool) async throws {
        @Sendable func app(_ version: Int, _ behaviour: Behaviour) -> Service {
            var service = Self.service("app", version, behaviour, volume: true)
            service.image = Self.service("app", 1).image
            service.mounts = [
                Mount(
                    type: Mount.contentType,
                    source: "shop.pushed.stellar/src:1@" + SimulatedHost.digest("src", push: version),
                    destination: "/src"
                )
            ]
            return service
        }
        try await Self.with(Self.shop(app(1, .works), Self.service("helper", 1))) { test in
            test.cluster.after(22_000_000_000) { test.expect(test.programs.contains("app 2"), true) }
            let helper = Self.service("helper", 2, helperFails ? .crashes : .works)
            test.deploy(Self.shop(app(2, .startsSlowly), helper), refusal: helperFails ? "was rolled back" : nil)
            test.wait(25)
        }
    }

    /// The simulated app answers on its URL all the time.
    @Test(arguments: [false, true]) func onlyAChangedCheckIsOverruledByTheURL(isMistyped: Bool) async throws {
        @Sendable func app(_ version: Int, _ behaviour: Behaviour) -> Service {
            var service = Self.service("app", version, behaviour, volume: true)
            service.endpoints = [Endpoint(service: "http", protocol: .http, host: "shop.test", port: 80)]
            return service
        }
        try await Self.with(Self.shop(app(1, .works))) { test in
            var next = app(2, .works)
            if isMistyped {
                next.healthCheck?.probe = .exec(command: ["typo"])
            } else {
                next.process.args += ["starts-in=50"]
            }
            test.deploy(Self.shop(next), refusal: isMistyped ? "its new health check fails" : nil)
        }
    }

    /// The other side of a partition changes a setting later, and so wins with the old image.
    @Test func aConflictDowngradesNothing() async throws {
        try await Self.with(Self.shop(Self.service("app", 1, volume: true), Self.service("helper", 1))) { test in
            test.cluster.cutOff(2)
            test.wait(40)
            let upgrade = Self.shop(Self.service("app", 2, volume: true), Self.service("helper", 1))
            test.run(on: 0) { try await $0.create(upgrade) { _ in } }
            test.deploy(Self.shop(Self.service("app", 1, volume: true), Self.service("helper", 2)))
            test.cluster.reconnect()
            test.wait(120)
            test.expect(test.started.filter { $0.hasPrefix("app") }, ["app 1", "app 2"])
            test.expect(test.programs, ["app 2", "helper 2"])
        }
    }

    @Test func aMovedTagIsFoundWithoutADeploy() async throws {
        let service = Self.service("app", 1)
        let found = try await ClusterSimulation.with(1) { cluster in
            cluster.command { try await $0.create(Self.shop(service)) { _ in } }
            for host in cluster.hosts { host.pushes[service.image] = 1 }
            cluster.run(for: .seconds(3700))
            return cluster.shop(on: 0).flatMap { cluster.lives[0]?.daemon?.store.imageUpdates(of: $0).map(\.digest) }
        }
        #expect(found == [SimulatedHost.digest(service.image, push: 1)])
    }
}
