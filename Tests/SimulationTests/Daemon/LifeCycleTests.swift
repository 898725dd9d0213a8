import SimulatedGossip
import StellarCore
import StellarState
import Testing

@testable import StellarOrchestrator
@testable import StellarSimulator

/// Services that exit with status 0, and services of inactive profiles.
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
