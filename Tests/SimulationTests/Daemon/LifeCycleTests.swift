import SimulatedGossip
import StellarCore
import StellarPlanning
import StellarTestKit
import Testing

@testable import StellarOrchestrator
@testable import StellarSimulator

/// Services that exit with status 0, and services of inactive profiles.
@Suite(.tags(.full))
struct LifeCycleTests {
    /// Each service is named after the first word of its command.
    private static func shop(_ commands: String...) -> App {
        let services = commands.map { command in
            let words = command.split(separator: " ").map(String.init)
            var service = Service(name: words[0], image: "docker.io/library/shop:latest", restart: .onFailure)
            service.process.args = words
            service.update.order = .stopFirst
            return service
        }
        return App(name: "shop", services: services)
    }

    @Test(arguments: ["crash", "reboot", "loss", "drain"])
    func aCompletedServiceDoesNotRunAgain(fault: String) async throws {
        try await DatabaseCluster.with(Self.shop("seed 1 exit 0 after 2", "worker 1")) { test in
            test.wait(30)
            let home = test.cluster.hosts.firstIndex { $0.containers["shop.seed.0"] != nil } ?? 0
            if fault == "loss" { test.cluster.powerOff(home) }
            if fault == "drain" { test.cluster.schedule(home, .draining) }
            test.wait(90)
            for node in 0..<3 where fault != "loss" || node != home {
                if fault == "reboot" { test.cluster.reboot(node) } else { test.cluster.crash(node) }
                test.wait(2)
                test.cluster.restart(node)
                test.wait(30)
            }
            test.expect(test.started.count { $0 == "seed 1" }, 1)
            test.expect(test.programs, ["worker 1"])
        }
    }

    @Test func anUpdateThatExitsWithZeroRollsBack() async throws {
        try await DatabaseCluster.with(Self.shop("worker 1")) { test in
            var exits = Self.shop("worker 2 exit 0 after 2")
            test.deploy(exits, refusal: "the previous version kept running")
            test.expect(test.programs, ["worker 1"])
            exits.services[0].restart = .never
            test.deploy(exits)
        }
    }

    /// Each service depends on the one before it.
    private static func chain(_ app: App) -> App {
        var chain = app
        for index in app.services.indices.dropFirst() {
            chain.services[index].dependsOn = [app.services[index - 1].name: .started]
        }
        return chain
    }

    @Test func anUnchangedOneOffServiceWaitsForItsNewDependency() async throws {
        try await DatabaseCluster.with(Self.chain(Self.shop("base 1", "db 1", "seed 1 exit 0 after 2"))) { test in
            test.wait(10)
            let before = test.started
            test.deploy(Self.chain(Self.shop("base 2", "db 2", "seed 1 exit 0 after 2")))
            test.expect(test.started, before + ["base 2", "db 2", "seed 1"])
        }
    }

    @Test(arguments: [false, true]) func anAppMayExitUntilItsDependencyIsUp(isFirst: Bool) async throws {
        try await DatabaseCluster.with(Self.chain(Self.shop("db 1", "app 1", "web 1"))) { test in
            if isFirst { test.run(.delete("shop")) }
            let hosts = test.cluster.hosts
            for host in hosts { host.exitsAtOnce = ["app": 1] }
            test.cluster.after(15_000_000_000) { for host in hosts { host.exitsAtOnce = [:] } }
            test.deploy(Self.chain(Self.shop("db 2", "app 2", "web 2")))
            test.expect(test.started.count { $0 == "app 2" } > 1, true)
            test.expect(test.programs, ["app 2", "db 2", "web 2"])
        }
    }

    @Test func aBrokenDependentStillRollsBack() async throws {
        try await DatabaseCluster.with(Self.chain(Self.shop("db 1", "app 1"))) { test in
            test.deploy(Self.chain(Self.shop("db 1", "app 2 exit 1 after 3")), refusal: "shop.app.0 failed")
            test.expect(test.started.count { $0 == "app 2" } <= 2, true)
            test.deploy(Self.chain(Self.shop("db 3", "app 3 exit 1 after 3")), refusal: "service_healthy")
            test.expect(test.programs, ["app 1", "db 1"])
        }
    }

    @Test func aSidecarMustKeepServingItsOwnersPort() async throws {
        func app(_ mode: String) throws -> App {
            try AppFile.parse(
                #"""
                {"name": "shop", "services": [
                 {"name": "vpn", "image": "shop", "process": {"args": ["vpn", "1"]}, "ports": ["8011:80"]},
                 {"name": "app", "image": "shop", "process": {"args": ["app", "\#(mode)"]}, "network": "service:vpn"}]}
                """#
            )
        }
        let broken = try app("closes-ports")
        try await DatabaseCluster.with(app("1")) { test in
            test.deploy(broken, refusal: "published port 8011 got no response")
            test.expect(test.programs, ["app 1", "vpn 1"])
        }
    }

    @Test func aReadyReplicaGetsTimeToOpenItsPort() async throws {
        func app(_ command: String) -> App {
            var app = Self.shop(command)
            app.services[0].ports = [PublishedPort(8011...8011, to: 80, on: .everywhere, transport: .tcp)]
            return app
        }
        let (slow, tooSlow) = (app("queue 2 listens-in=90"), app("queue 3 listens-in=200"))
        try await DatabaseCluster.with(app("queue 1")) { test in
            test.deploy(slow)
            test.deploy(tooSlow, refusal: "published port 8011 got no response")
            test.expect(test.programs, ["queue 2"])
        }
    }

    @Test func inactiveServicesAreNeitherRemovedNorStartedAgain() async throws {
        try await DatabaseCluster.with(Self.shop("worker 1", "admin 1", "reset 1 exit 0 after 2", "gone 1")) { test in
            for version in 2...3 {
                test.run { apps in
                    var spec = AppSpec(Self.shop("worker \(version)"))
                    spec.inactiveServices = ["admin", "reset", "unused"]
                    try await apps.create(apps.addingInactiveServices(to: spec)) { _ in }
                }
            }
            test.expect(test.programs, ["admin 1", "worker 3"])
            test.expect(test.started.count { $0 == "admin 1" || $0 == "reset 1" }, 2)
        }
    }
}
