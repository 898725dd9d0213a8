import SimulatedGossip
import StellarAgent
import StellarCore
import StellarPlanning
import StellarState
import StellarTestKit
import Synchronization
import Testing

@testable import StellarOrchestrator
@testable import StellarSimulator

/// `depends_on`, `pre_start` and jobs that run in a deploy. The tests judge by the processes that the hosts started.
@Suite(.tags(.full))
struct DeployOrderTests {
    /// A database, a web service with a migration that takes 12 seconds, and a worker.
    private static func shop(_ version: Int, migrationExits status: Int = 0, asJob: Bool = false) throws -> App {
        let migration = #"["migrate", "\#(version)", "exit", "\#(status)", "after", "12"]"#
        let job = #"""
            {"name": "migrate", "image": "shop", "job": {}, "process": {"args": \#(migration)},
             "depends_on": {"db": "service_healthy"}},
            """#
        let order =
            asJob
            ? #""depends_on": {"migrate": "service_completed_successfully"}"#
            : #""depends_on": {"db": "service_healthy"}, "pre_start": [{"command": \#(migration)}]"#
        return try AppFile.parse(
            #"""
            {"name": "shop", "services": [\#(asJob ? job : "")
             {"name": "db", "image": "db", "process": {"args": ["db", "1"]}, "health_check": {"command": ["true"]}},
             {"name": "web", "image": "shop", "replicas": 2, "process": {"args": ["web", "\#(version)"]}, \#(order),
              "update": {"progress_deadline": "60s"}},
             {"name": "worker", "image": "shop", "process": {"args": ["worker", "\#(version)"]}}]}
            """#
        )
    }

    @Test(arguments: [false, true])
    func theMigrationRunsOnceAfterTheDatabaseAndBeforeAnyReplica(asJob: Bool) async throws {
        let second = try Self.shop(2, asJob: asJob)
        try await DatabaseCluster.with(Self.shop(1, asJob: asJob)) { test in
            test.expect(test.started.filter { $0 != "worker 1" }, ["db 1", "migrate 1", "web 1", "web 1"])
            test.expect(test.seconds(from: "migrate 1", to: "web 1") >= 12, true)
            test.deploy(second)
            test.expect(test.seconds(from: "migrate 2", to: "web 2") >= 12, true)
            test.expect(test.seconds(from: "migrate 2", to: "worker 2") >= 12, true)
            test.deploy(second)
            test.run(.stop("shop"))
            test.run(.start("shop"))
            test.run { try await $0.restarts.restart("shop") { _ in } }
            test.run { try await $0.commands.run($0.rollbacks.command(for: "shop", to: "")) { _ in } }
            test.wait(20)
            test.expect(test.started.filter { $0.hasPrefix("migrate") }, ["migrate 1", "migrate 2"])
            test.expect(test.programs, ["db 1", "web 1", "web 1", "worker 1"])
        }
    }

    @Test(arguments: [false, true])
    func aFailedMigrationLeavesTheOldVersionAlone(asJob: Bool) async throws {
        let broken = try Self.shop(2, migrationExits: 3, asJob: asJob)
        try await DatabaseCluster.with(Self.shop(1, asJob: asJob)) { test in
            let before = test.started
            test.deploy(broken, refusal: "exited with status 3")
            test.wait(60)
            test.run(refusal: "a rollback would skip") {
                _ = try await $0.rollbacks.command(for: "shop", to: "2")
            }
            test.expect(test.started, before + ["migrate 2"])
            test.expect(test.programs, ["db 1", "web 1", "web 1", "worker 1"])
        }
    }

    @Test(arguments: [false, true])
    func aFailedFirstMigrationKeepsItsDependentsFromStarting(asJob: Bool) async throws {
        let (broken, fixed) = (try Self.shop(1, migrationExits: 1, asJob: asJob), try Self.shop(2, asJob: asJob))
        try await DatabaseCluster.with(fixed.renamed("other")) { test in
            test.run(.delete("other"))
            test.deploy(broken, refusal: "exited with status 1")
            test.wait(60)
            test.expect(test.programs, ["db 1", "worker 1"])
            test.run { apps in
                let failure = AppHistory(of: "shop", in: apps.context.store).revisions.first?.failure
                #expect(failure?.contains("exited with status 1") == true)
            }
            test.deploy(broken, refusal: "exited with status 1")
            test.run(.scale("shop.web", replicas: 3), refusal: "not found")
            test.run(.stop("shop"))
            test.expect(test.programs, [])
            test.run(.start("shop"))
            test.rollBack(refusal: "no earlier version")
            test.expect(test.started.count { $0 == "migrate 1" }, 2)
            test.deploy(fixed)
            test.expect(test.started.contains("web 1"), false)
            test.expect(test.programs, ["db 1", "web 2", "web 2", "worker 2"])
        }
    }

    /// The deploy would also remove the worker, which stays.
    @Test(arguments: [false, true], ["start", "rollback", "up", "failed up"])
    func everyCommandWorksAfterADeployHasStopped(asJob: Bool, next: String) async throws {
        let fixed = try Self.shop(3, asJob: asJob)
        var broken = try Self.shop(2, migrationExits: 3, asJob: asJob)
        broken.services.removeAll { $0.name == "worker" }
        var pausing = broken
        for index in pausing.services.indices { pausing.services[index].update.onFailure = .pause }
        try await DatabaseCluster.with(Self.shop(1, asJob: asJob)) { [broken, pausing] test in
            test.deploy(pausing, refusal: "was not rolled back")
            test.run(.stop("shop"))
            test.deploy(pausing, refusal: "sctl up -d")
            let up = DeployExtent(startsStopped: true)
            if next == "rollback" { test.rollBack() }
            if next == "failed up" { test.run(.deploy(broken, extent: up), refusal: "was rolled back") }
            test.wait(40)
            test.expect(test.programs, [])
            test.run(next == "up" ? AppCommand.deploy(fixed, extent: up) : .start("shop"))
            let version = next == "up" ? 3 : 1
            test.expect(test.programs, ["db 1", "web \(version)", "web \(version)", "worker \(version)"])
            test.expect(test.started.contains("migrate 3"), next == "up")
            test.expect(test.started.contains("web 2"), false)
        }
    }

    @Test(arguments: [false, true], ["up", "start"])
    func aMigrationThatAStopCancelledRunsAgain(asJob: Bool, next: String) async throws {
        let second = try Self.shop(2, asJob: asJob)
        try await DatabaseCluster.with(Self.shop(1, asJob: asJob)) { test in
            test.cluster.command(seconds: 0) { try await $0.create(second) { _ in } }
            _ = test.cluster.run(within: .seconds(60)) { test.started.contains("migrate 2") }
            test.run(.stop("shop"))
            test.wait(20)
            test.expect(test.programs, [])
            if next == "start" {
                test.run(.start("shop"))
                test.expect(test.programs, ["db 1", "web 1", "web 1", "worker 1"])
            }
            test.run(.deploy(second, extent: DeployExtent(startsStopped: true)))
            test.expect(test.started.count { $0 == "migrate 2" }, 2)
            test.expect(test.programs, ["db 1", "web 2", "web 2", "worker 2"])
        }
    }

    @Test func aDependencyThatIsNotHealthyFailsTheDeployButDoesNotBlockRescheduling() async throws {
        let second = try Self.shop(2)
        try await DatabaseCluster.with(Self.shop(1)) { test in
            for host in test.cluster.hosts { host.unhealthy = ["db"] }
            test.wait(100)
            test.deploy(second, refusal: "waiting for db to be healthy")
            test.expect(test.started.contains("migrate 2"), false)
            test.cluster.powerOff(test.cluster.hosts.firstIndex { $0.running.contains("shop.web.0") } ?? 0)
            test.wait(60)
            test.expect(test.programs.count { $0 == "web 1" }, 2)
        }
    }

    @Test func aChangeOfOnlyThePortIsRolledOut() async throws {
        @Sendable func app(port: UInt16) -> App {
            DatabaseCluster.shop { service in
                service.volumes = []
                service.endpoints = [Endpoint(service: "db", port: port)]
                service.update.progressDeadline = .seconds(30)
            }
        }
        try await DatabaseCluster.with(app(port: 80)) { test in
            let before = test.running
            for host in test.cluster.hosts { host.unhealthy = ["db"] }
            test.deploy(app(port: 81), refusal: "previous version, which is running")
            test.expect(test.running, before)
            test.expect(test.cluster.lives[0]?.daemon?.reconciler.cache.current.apps["shop"]?.app, app(port: 80))
        }
    }

    @Test func aMigrationIsNotSkippedWhileItsServiceIsScaledToZero() async throws {
        let second = try Self.shop(2)
        try await DatabaseCluster.with(Self.shop(1)) { test in
            test.run(.scale("shop.web", replicas: 0))
            test.run(.deploy(second, keepingScaleOf: ["web"]), refusal: "its pre_start steps cannot run")
        }
    }

    @Test(arguments: [false, true]) func aFirstDeployWaitsForMinHealthyTime(hasCheck: Bool) async throws {
        let app = DatabaseCluster.shop { service in
            service.volumes = []
            service.process.args = ["db", "exit", "1", "after", "8"]
            service.update.minHealthyTime = .seconds(10)
            if hasCheck { service.healthCheck = HealthCheck(probe: .exec(command: ["true"])) }
        }
        try await DatabaseCluster.with { test in
            test.deploy(app.renamed("other"), refusal: "status 1")
        }
    }

    /// The deploy's own node is paused while another node sees the failure and rolls back. `sctl` chooses its exit code by
    /// whether it got a failure event.
    @Test func aFailureThatAnotherNodeSawIsReported() async throws {
        let broken = try Self.shop(2, migrationExits: 3)
        try await DatabaseCluster.with(Self.shop(1)) { test in
            let states = Mutex<[SlotState]>([])
            test.cluster.after(3_000_000_000) { test.cluster.pause(2, for: .seconds(60)) }
            test.run(refusal: "rolled back") { apps in
                try await apps.create(broken) { event in
                    if let state = event.ofReplica?.state { states.withLock { $0.append(state) } }
                }
            }
            test.expect(states.withLock { $0.contains(.failed) }, true)
        }
    }

    @Test func aChangeOfOnlyTheHealthCheckIsRolledOut() async throws {
        @Sendable func app(checking command: String) -> App {
            DatabaseCluster.shop { service in
                service.volumes = []
                service.healthCheck = HealthCheck(
                    probe: .exec(command: [command]),
                    interval: .seconds(command == "true" ? 600 : 5)
                )
            }
        }
        try await DatabaseCluster.with(app(checking: "true")) { test in
            for host in test.cluster.hosts { host.unhealthy = ["db"] }
            let before = test.running
            test.deploy(app(checking: "false"), refusal: "previous version, which is running")
            test.expect(test.running, before)
        }
    }

    /// Whatever fails while the migration runs, it starts at most once on each side of a partition, and the new version never
    /// starts without it.
    @Test(arguments: ["crash", "reboot", "partition"], 0..<3)
    func aFaultNeverRepeatsOrSkipsTheMigration(fault: String, node: Int) async throws {
        let second = try Self.shop(2)
        for milliseconds: Int64 in [400, 5000] {
            try await DatabaseCluster.with(Self.shop(1)) { test in
                test.cluster.after(milliseconds * 1_000_000) {
                    switch fault {
                    case "crash": test.cluster.crash(node)
                    case "reboot": test.cluster.reboot(node)
                    default: test.cluster.cutOff(node)
                    }
                }
                let error = test.attempt { try await $0.create(second) { _ in } }
                test.wait(20)
                test.cluster.reconnect()
                test.cluster.restart(node)
                test.wait(120)
                let migrations = test.started.count { $0 == "migrate 2" }
                test.expect(migrations <= (fault == "partition" ? 2 : 1), true)
                test.expect(test.started.count { $0 == "migrate 1" }, 1)
                if test.started.contains("web 2") {
                    test.expect(test.seconds(from: "migrate 2", to: "web 2") >= 12, true)
                }
                let version = error == nil || test.programs.contains("web 2") ? 2 : 1
                test.expect(test.programs, ["db 1", "web \(version)", "web \(version)", "worker \(version)"])
                test.expect(test.cluster.hosts.flatMap(\.containers.keys).count, 4)
            }
        }
    }

    @Test(arguments: [UpdatePolicy.Order.startFirst, .stopFirst], [0, 1])
    func theOldVersionOfAOneOffServiceNeverRunsAgain(order: UpdatePolicy.Order, status: Int) async throws {
        @Sendable func app(_ version: Int, status: Int) -> App {
            var app = DatabaseCluster.shop { $0.process.args = ["db", "\(version)"] }
            var once = Service(name: "once", image: "docker.io/library/shop:latest", restart: .never)
            once.process.args = ["once", "\(version)", "exit", "\(status)", "after", "2"]
            once.update.order = order
            app.services.append(once)
            return app
        }
        try await DatabaseCluster.with(app(1, status: 0)) { test in
            test.deploy(app(2, status: status), refusal: status == 0 ? nil : "status 1")
            test.wait(60)
            test.expect(test.started.filter { $0.hasPrefix("once") }, ["once 1", "once 2"])
        }
    }
}

extension App {
    fileprivate func renamed(_ name: String) -> App { App(name: name, services: services) }
}

extension DatabaseCluster {
    var starts: [SimulatedHost.Start] { cluster.hosts.flatMap(\.starts).sorted { $0.time < $1.time } }

    /// The first two arguments of every process that was started, in order.
    var started: [String] { starts.map(\.process.label) }

    /// The first two arguments of every running process, sorted.
    var programs: [String] {
        cluster.hosts.flatMap { $0.containers.values.filter(\.isRunning).map(\.service.process.label) }.sorted()
    }

    /// The time between the first starts of two processes; -1 if one never started.
    func seconds(from first: String, to second: String) -> Int64 {
        let times = [first, second].compactMap { label in starts.first { $0.process.label == label }?.time }
        return times.count == 2 ? (times[1] - times[0]) / 1_000_000_000 : -1
    }
}

extension Service.Process {
    fileprivate var label: String { args.prefix(2).joined(separator: " ") }
}
