import StellarCore
import StellarPlanning
import StellarTestKit
import Testing

@testable import StellarOrchestrator
@testable import StellarSimulator

/// Standby copies through reboots, promotions and full disks.
@Suite(.tags(.full))
struct StandbyTests {
    private static func shop(copies: Int) -> App {
        DatabaseCluster.shop { $0.standby = StandbyPolicy(copies: copies, every: .seconds(10)) }
    }

    @Test(arguments: [1, 2]) func dataGoesToANodeThatCanRunTheImage(armNode: Int) async throws {
        var app = Self.shop(copies: 1)
        app.services[0].image = "docker.io/library/arm:latest"
        try await DatabaseCluster.with(app, armNodes: [0, armNode]) { test in
            let other = 3 - armNode
            test.wait(60)
            test.expect([test.roles[armNode], test.roles[other]], ["copy", "none"])
            test.move(to: "n\(other)", refusal: "no image for the CPU of n\(other)")
            test.run(AppCommand.stop("shop"))
            test.move(to: "n\(other)", refusal: "no image for the CPU of n\(other)")
            test.move(to: nil)
            test.expect(test.roles[armNode], "primary")
        }
    }

    @Test func appFollowsACopyThatIsPromotedInAnotherGroup() async throws {
        var app = DatabaseCluster.shop()
        app.services.append(Service(name: "web", image: "docker.io/library/web:latest"))
        try await DatabaseCluster.with(app) { test in
            for node in ["n1", "n2"] {
                test.run { try await $0.maintenance.label(node, setting: [NodeGroups.label: "public"], removing: []) }
            }
            test.run(.copy("shop.data", to: "n1"))
            test.cluster.powerOff(0)
            test.wait(60)
            test.expect(test.running, [])
            test.run(.promote("shop.data", node: "n1"))
            test.cluster.reconnect()
            test.cluster.restart(0)
            test.wait(90)
            test.expect(test.running, ["shop.db.0 on n1", "shop.web.0 on n1"])
        }
    }

    @Test func aShorterIntervalAppliesAtOnce() async throws {
        try await DatabaseCluster.with(
            DatabaseCluster.shop { $0.standby = StandbyPolicy(copies: 2, every: .seconds(3600)) }
        ) { test in
            test.wait(60)
            let copied = test.writes(on: 1)
            test.deploy(Self.shop(copies: 2))
            test.wait(30)
            test.expect(test.writes(on: 1) > copied, true)
        }
    }

    @Test func anOldPrimaryThatBootsAloneTakesNoWrites() async throws {
        try await DatabaseCluster.with { test in
            test.run(.copy("shop.data", to: "n1"))
            test.cluster.powerOff(0)
            test.wait(60)
            let written = test.writes(on: 0)
            test.run(.promote("shop.data", node: "n1"))
            test.cluster.restart(0)
            test.wait(90)
            test.expect(test.reason(on: 0), contains: "sctl volumes promote shop.data --node n0")
            test.expect(test.reason(on: 0), contains: "set standby.start_alone_after")
            test.cluster.reconnect()
            test.wait(90)
            test.expect(test.running, ["shop.db.0 on n1"])
            test.expect(test.roles, ["diverged", "primary", "none"])
            test.expect(test.writes(on: 0), written)
        }
    }

    @Test(arguments: [true, false]) func aPeerOrTheOperatorEndsTheWait(isOverridden: Bool) async throws {
        try await DatabaseCluster.with { test in
            test.run(.copy("shop.data", to: "n1"))
            test.bootAlone(0)
            test.expect(test.running, [])
            if isOverridden {
                test.run(on: 0, refusal: "add --yes") {
                    _ = try await $0.volumes.promote("shop", on: "n0", isConfirmed: false)
                }
                test.run(on: 0) { _ = try await $0.volumes.promote("shop", on: "n0", isConfirmed: true) }
                test.expect(test.running, ["shop.db.0 on n0"])
            }
            test.cluster.reconnect()
            test.wait(90)
            test.expect(test.running, ["shop.db.0 on n0"])
            test.expect(test.roles, ["primary", "copy", "none"])
        }
    }

    @Test(arguments: [true, false]) func anUnattendedSiteStartsAloneAndKeepsItsWrites(isPromoted: Bool) async throws {
        let app = DatabaseCluster.shop {
            $0.standby = StandbyPolicy(copies: 2, every: .seconds(10), startAloneAfter: .seconds(60))
        }
        try await DatabaseCluster.with(app) { test in
            test.wait(30)
            test.cluster.powerOff(0)
            test.wait(60)
            if isPromoted { test.run(.promote("shop.data", node: "n1")) }
            let before = test.writes(on: 0)
            test.cluster.restart(0)
            test.wait(50)
            test.expect(test.reason(on: 0), contains: "It waits for up to 1m")
            test.expect(test.writes(on: 0), before)
            test.wait(40)
            let written = [0, 1].map { test.writes(on: $0) }
            test.expect(written[0] > before, true)
            test.cluster.reconnect()
            test.wait(120)
            test.expect(test.running, ["shop.db.0 on n\(isPromoted ? 1 : 0)"])
            test.expect(test.roles, isPromoted ? ["diverged", "primary", "copy"] : ["primary", "copy", "copy"])
            for node in [0, 1] { test.expect(test.writes(on: node) >= written[node], true) }
            guard isPromoted else { return }
            test.run(.stop("shop"))
            test.run(.promote("shop.data", node: "n0"))
            test.run(.start("shop"))
            test.wait(60)
            test.expect(test.running, ["shop.db.0 on n0"])
            test.expect(test.roles[1], "diverged")
        }
    }

    @Test func aPrimaryWithoutCopiesDoesNotWait() async throws {
        try await DatabaseCluster.with { test in
            test.bootAlone(0)
            test.expect(test.running, ["shop.db.0 on n0"])
        }
    }

    @Test func aDaemonRestartDoesNotMakeAPrimaryWait() async throws {
        try await DatabaseCluster.with { test in
            test.run(.copy("shop.data", to: "n1"))
            test.cluster.cutOff(0)
            test.cluster.crash(0)
            test.wait(1)
            test.cluster.restart(0)
            test.wait(30)
            test.cluster.endProcess("shop.db.0", on: 0, status: 1)
            test.wait(30)
            test.expect(test.running, ["shop.db.0 on n0"])
        }
    }

    @Test(arguments: [true, false]) func protectionResumesAfterAPromotion(ofNewestCopy: Bool) async throws {
        try await DatabaseCluster.with(Self.shop(copies: 2)) { test in
            test.wait(30)
            test.cluster.powerOff(0)
            test.wait(60)
            let numbers = test.cluster.hosts.map { $0.disk.volumes[DatabaseCluster.volume]?.status.sequence ?? 0 }
            let promoted = (numbers[1] > numbers[2]) == ofNewestCopy ? 1 : 2
            let other = 3 - promoted
            test.run(.promote("shop.data", node: "n\(promoted)"))
            test.wait(10)
            let written = test.writes(on: promoted)
            test.wait(30)
            test.expect(test.roles[other], "copy")
            test.expect(test.writes(on: other) >= written, true)
            test.expect(test.trash[other], ofNewestCopy ? 0 : 1)
        }
    }

    @Test func copiesOutliveAReset() async throws {
        try await DatabaseCluster.with(Self.shop(copies: 2)) { test in
            test.wait(30)
            test.run(.stop("shop"))
            test.run(.reset("shop.data", node: nil))
            test.run(.start("shop"))
            test.wait(60)
            test.expect(test.roles, ["primary", "diverged", "diverged"])
        }
    }

    @Test func anotherNodeReplacesOneWithoutRoom() async throws {
        try await DatabaseCluster.with(Self.shop(copies: 1)) { test in
            test.wait(30)
            let full = test.roles[1] == "copy" ? 1 : 2
            test.expect(test.roles[3 - full], "none")
            test.cluster.hosts[full].disk.isFull = true
            test.wait(30)
            test.expect(test.roles, ["primary", "copy", "copy"])
            test.expect(test.writes(on: 3 - full) > test.writes(on: full), true)
        }
    }
}

extension DatabaseCluster {
    fileprivate func bootAlone(_ node: Int) {
        cluster.powerOff(node)
        wait(1)
        cluster.restart(node)
        wait(60)
    }
}
