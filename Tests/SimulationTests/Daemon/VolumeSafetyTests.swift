import StellarCore
import StellarPlanning
import StellarState
import Testing

@testable import StellarOrchestrator
@testable import StellarSimulator

/// Ways in which a database could start on empty or older data. The simulator also checks every write in these tests.
struct VolumeSafetyTests {
    @Test func onlyAnAdminSeesWhyTheBackupOfADeployFailed() async throws {
        try await DatabaseCluster.with(DatabaseCluster.shop()) { test in
            let cases = [(Requester.admin, "failed: nas.example"), (.restricted, "failed (an admin can see why")]
            for (requester, text) in cases {
                test.run(refusal: text) { apps in
                    apps.context.backUpApps { throw StellarError(.unavailable, "nas.example is down") }
                    _ = try await apps.context.make(.requested, of: "shop", running: nil, for: requester) { _ in }
                }
            }
        }
    }

    @Test func aDeployOrRollbackDoesNotStartOnACopy() async throws {
        try await DatabaseCluster.with(DatabaseCluster.shop { $0.node = "n1" }) { test in
            test.deploy(DatabaseCluster.shop())
            test.move(to: "n0")
            test.run(.copy("shop.data", to: "n1"))
            test.wait(5)
            test.deploy(DatabaseCluster.shop { $0.node = "n1" }, refusal: "sctl volumes move shop.data --to n1")
            test.run(refusal: "sctl volumes move shop.data --to n1") { try await $0.rollback("shop", to: "") { _ in } }
            test.expect(test.running, ["shop.db.0 on n0"])
            test.expect(test.roles, ["primary", "copy", "none"])
        }
    }

    @Test(arguments: Volume.Scope.allCases) func aRenumberedReplicaGetsItsDataBack(scope: Volume.Scope) async throws {
        try await DatabaseCluster.with(DatabaseCluster.shop { $0.volumes = [] }) { test in
            var app = DatabaseCluster.shop { $0.volumes = [] }
            app.services[0].process.args = ["2"]
            app.services[0].update.order = .startFirst
            test.deploy(app)
            test.expect(test.running.joined(), contains: "shop.db.1")
            test.deploy(DatabaseCluster.shop { $0.volumes[0].scope = scope })
            test.run(.stop("shop"))
            test.run(.start("shop"))
            test.expect(test.running.count, 1)
            test.expect(test.cluster.volumeLedger.branches.count, 1)
        }
    }

    @Test func aReinstalledNodeWaitsAndDoesNotOverwriteTheCopy() async throws {
        try await DatabaseCluster.with { test in
            test.run(.copy("shop.data", to: "n1"))
            let copied = test.writes(on: 1)
            test.cluster.loseVolumes(of: 0)
            test.wait(1)
            test.cluster.replaceDisk(0, withCopy: false)
            test.cluster.restart(0)
            test.wait(60)
            test.expect(test.running, [])
            test.expect(test.reason(on: 0), contains: "sctl volumes promote shop.data --node n1")
            test.run(.copy("shop.data", to: "n1"), refusal: "missing from the disk of n0")
            test.run(refusal: "add --yes") { _ = try await $0.volumes.promote("shop", on: nil, isConfirmed: false) }
            test.expect(test.writes(on: 1), copied)
            test.run(.promote("shop.data", node: nil))
            test.expect(test.running, ["shop.db.0 on n1"])
            test.expect(test.writes(on: 1) > copied, true)
        }
    }

    @Test func aReplicaWaitsForItsDiskToBeMounted() async throws {
        try await DatabaseCluster.with { test in
            test.cluster.unmountVolumes(of: 0)
            test.cluster.restart(0)
            test.wait(60)
            test.expect(test.running, [])
            test.expect(test.reason(on: 0), contains: "mount it")
            test.cluster.mountVolumes(of: 0)
            test.cluster.restart(0)
            test.wait(30)
            test.expect(test.running, ["shop.db.0 on n0"])
        }
    }

    @Test func divergedDataIsKeptAndNotOverwritten() async throws {
        try await DatabaseCluster.with { test in
            test.run(.copy("shop.data", to: "n1"))
            test.cluster.cutOff(0)
            test.wait(60)
            test.run(.promote("shop.data", node: "n1"))
            test.expect(test.running, ["shop.db.0 on n0", "shop.db.0 on n1"])
            test.cluster.reconnect()
            test.wait(60)
            test.expect(test.running, ["shop.db.0 on n1"])
            test.run(.copy("shop.data", to: "n0"), refusal: "that the primary may lack")
            test.move(to: "n0", refusal: "that the primary may lack")
            test.expect(test.roles, ["diverged", "primary", "none"])
            test.run(.delete("shop.data", node: "n0"))
            test.move(to: "n0")
            test.expect(test.running, ["shop.db.0 on n0"])
        }
    }

    @Test func forgettingANodeDoesNotPromoteACopy() async throws {
        try await DatabaseCluster.with { test in
            test.run(.copy("shop.data", to: "n1"))
            test.cluster.powerOff(0)
            test.wait(60)
            test.run { _ = try await $0.context.store.write([Tables.nodeInfo.put(nil, at: "n0")]) }
            test.wait(120)
            test.expect(test.running, [])
            test.run(.promote("shop.data", node: nil))
            test.expect(test.running, ["shop.db.0 on n1"])
        }
    }

    @Test func deletingTheVolumeOfAForgottenNodeLeavesNoEmptyPrimary() async throws {
        try await DatabaseCluster.with { test in
            test.run(.copy("shop.data", to: "n1"))
            let copied = test.writes(on: 1)
            test.run(.stop("shop"))
            test.cluster.powerOff(0)
            test.wait(60)
            test.run { _ = try await $0.context.store.write([Tables.nodeInfo.put(nil, at: "n0")]) }

            // A delete that fails changes nothing.
            test.cluster.cutOff(1)
            test.wait(60)
            test.run(refusal: "n1") { _ = try await $0.volumes.delete("shop.data", on: nil) }
            test.cluster.reconnect()
            test.wait(60)
            test.expect(Array(test.roles.dropFirst()), ["copy", "none"])

            // Undelete brings back the copy, and warns that it is not the primary.
            test.run(.delete("shop.data", node: nil))
            test.wait(5)
            test.run(refusal: "on n1, and lacks all later writes") {
                _ = try await $0.volumes.undelete("shop.data", item: nil, isConfirmed: false)
            }
            test.run(.undelete("shop.data"))
            test.expect(Array(test.roles.dropFirst()), ["primary", "none"])
            test.expect(test.writes(on: 1), copied)
        }
    }

    @Test func aDrainDoesNotLeaveTheVolumeOfAnImageBehind() async throws {
        let app = DatabaseCluster.shop { service in
            service.image = SimulatedHost.imageWithVolume + ":latest"
            service.volumes = []
        }
        try await DatabaseCluster.with(app) { test in
            test.cluster.schedule(0, .draining)
            test.wait(120)
            test.expect(test.running, ["shop.db.0 on n0"])
            test.expect(test.cluster.shop(on: 2)?.imageVolumeNotes.joined() ?? "", contains: "data:/var/lib/db")
            test.move(to: nil)
            test.expect(test.running, ["shop.db.0 on n1"])
            test.expect(test.cluster.volumeLedger.branches.count, 1)
        }
    }

    @Test func theVolumeOfAnImageIsFoundWhileItsNodeIsDown() async throws {
        let app = DatabaseCluster.shop { $0.image = SimulatedHost.imageWithVolume + ":latest" }
        try await DatabaseCluster.with(app) { test in
            test.run(.delete("shop"))
            test.cluster.cutOff(0)
            test.wait(60)
            test.attempt { try await $0.create(app) { _ in } }
            test.cluster.reconnect()
            test.wait(60)
            test.expect(test.cluster.hosts[0].containers["shop.db.0"]?.mounts.count, 2)
        }
    }

    @Test func serviceGainsImageVolumesWhileItsNodeIsDown() async throws {
        let before = DatabaseCluster.shop {
            $0.volumes = []
            $0.node = "n0"
        }
        var after = before
        after.services[0].image = SimulatedHost.imageWithVolume + ":latest"
        try await DatabaseCluster.with(before) { [after] test in
            test.cluster.cutOff(0)
            test.wait(60)
            test.attempt { try await $0.create(after) { _ in } }
            test.cluster.reconnect()
            test.wait(60)
            test.expect(test.cluster.hosts[0].containers["shop.db.0"]?.mounts.count, 1)
        }
    }

    @Test func aChangeThatWouldHideTheDataIsRefused() async throws {
        try await DatabaseCluster.with { test in
            let renamed = DatabaseCluster.shop { $0.volumes[0].name = "files" }
            test.deploy(renamed, refusal: "sctl volumes rename shop.data shop.files")
            test.deploy(DatabaseCluster.shop { $0.volumes[0].subpath = "db" }, refusal: "--allow empty-volumes")
            test.deploy(DatabaseCluster.shop { $0.volumes[0].scope = .replica }, refusal: "--allow empty-volumes")
            test.deploy(
                DatabaseCluster.shop { $0.volumes[0].destination = "/other" },
                refusal: "may not find that data"
            )
            test.deploy(DatabaseCluster.shop { $0.volumes = [] }, refusal: "would start without that data")
            test.deploy(DatabaseCluster.shop { $0.name = "postgres" })
            test.expect(test.running, ["shop.postgres.0 on n0"])
            test.expect(test.cluster.volumeLedger.branches.count, 1)
            test.run { apps in
                var request = ChangeRequest(.deploy(renamed))
                request.allowsEmptyVolumes = true
                try await apps.commands.run(request) { _ in }
            }
            test.expect(test.cluster.hosts.map(\.disk.volumes.count).reduce(0, +), 2)
        }
    }

    @Test func aRenamedVolumeKeepsItsData() async throws {
        try await DatabaseCluster.with { test in
            test.run(.rename("shop.data", to: "files"), refusal: "sctl stop shop.db")
            test.run(.stop("shop"))
            let written = test.writes(on: 0)
            test.run(.rename("shop.data", to: "files"))
            test.run(.start("shop"), refusal: "was renamed to shop.files")
            test.deploy(DatabaseCluster.shop { $0.volumes[0].name = "files" })
            test.run(.start("shop"))
            test.expect(test.running, ["shop.db.0 on n0"])
            test.expect(test.writes(on: 0, to: VolumeID(app: "shop", name: "files")) > written, true)
        }
    }

    @Test func aVolumeThatBothSidesOfAPartitionCreateIsAConflict() async throws {
        try await DatabaseCluster.with(DatabaseCluster.shop { $0.volumes = [] }) { test in
            test.cluster.cutOff(0)
            test.wait(60)
            for node in [0, 1] {
                test.run(on: node) { try await $0.create(DatabaseCluster.shop { $0.node = "n\(node)" }) { _ in } }
            }
            test.cluster.reconnect()
            test.wait(90)
            test.expect(test.running, [])
            test.expect(test.reason(on: 1), contains: "has different data on n0 and n1")
            test.run(.promote("shop.data", node: "n1"))
            test.wait(5)
            test.expect(test.roles, ["diverged", "primary", "none"])
        }
    }

    @Test func deletedDataCanBeRestoredForADay() async throws {
        try await DatabaseCluster.with { test in
            test.run(.delete("shop.data", node: nil), refusal: "in use")
            test.run(.stop("shop"))
            let written = test.writes(on: 0)
            test.run(.delete("shop.data", node: "n0"), refusal: "n0 has the primary")
            test.run(.delete("shop.data", node: nil))
            test.skip(hours: 23)
            test.run(.undelete("shop.data"))
            test.expect(test.writes(on: 0), written)
            test.run(.delete("shop.data", node: nil))
            // A clock that jumps expires nothing.
            test.cluster.clockErrors[0] = 48 * 3600
            test.wait(70)
            test.cluster.clockErrors[0] = 0
            test.expect(test.trash, [1, 0, 0])
            test.skip(hours: 25)
            test.expect(test.trash, [0, 0, 0])
            test.run(.undelete("shop.data"), refusal: "no matching data for")
        }
    }

    @Test func aFullDiskDoesNotDropDataThatWasPromisedTheTrash() async throws {
        try await DatabaseCluster.with { test in
            test.run(.stop("shop"))
            let written = test.writes(on: 0)
            test.cluster.hosts[0].disk.isFull = true
            test.run(.delete("shop.data", node: nil), refusal: "too full to keep volume shop.data in the trash")
            test.run(refusal: "too full") { _ = try await $0.volumes.reset("shop.data", on: nil, isConfirmed: true) }
            test.expect(test.writes(on: 0), written)
        }
    }

    @Test func purgeDeletesOnlyWhatWasConfirmed() async throws {
        try await DatabaseCluster.with { test in
            func purge(isTrashOnly: Bool = false, isConfirmed: Bool = true, refusal: String? = nil) {
                test.run(refusal: refusal) {
                    _ = try await $0.volumes.purge(
                        "shop.data",
                        on: nil,
                        isTrashOnly: isTrashOnly,
                        isConfirmed: isConfirmed
                    )
                }
            }
            test.move(to: "n1")
            test.wait(5)
            purge(refusal: "add --trash-only")
            purge(isTrashOnly: true, isConfirmed: false, refusal: "the data on n0 that was moved")
            test.expect(test.trash, [1, 0, 0])
            test.run(.stop("shop"))
            purge(isConfirmed: false, refusal: "its current data on n1")
            purge(isTrashOnly: true)
            test.expect(test.trash, [0, 0, 0])
            test.expect(test.roles, ["none", "primary", "none"])
            purge(isTrashOnly: true, refusal: "no matching data")

            test.run(.copy("shop.data", to: "n0"))
            test.run(.delete("shop.data", node: nil))
            test.cluster.cutOff(0)
            test.wait(60)
            purge(refusal: "still has data of volume shop.data on n0")
            test.expect(test.trash, [1, 0, 0])
        }
    }

    /// Deleting a volume whose disk is not mounted puts nothing in the trash.
    @Test(arguments: [true, false]) func remediesForDeletedVolumeWork(hasData: Bool) async throws {
        try await DatabaseCluster.with { test in
            test.cluster.unmountVolumes(of: 0)
            test.cluster.restart(0)
            test.wait(30)
            // Only a delete that races with a start gets past the check that the volume is unused.
            test.run {
                try await $0.volumes.dispatcher.perform(
                    .delete(isPermanent: false),
                    [#require(VolumeID("shop.data"))],
                    on: "n0"
                ) {
                    _ in
                }
            }
            if hasData { test.cluster.mountVolumes(of: 0) }
            test.cluster.restart(0)
            test.wait(60)
            test.expect(test.running, [])
            test.expect(test.reason(on: 0), contains: hasData ? "promote shop.data --node n0" : "reset shop.data")
            test.run(hasData ? .promote("shop.data", node: "n0") : .reset("shop.data", node: "n0"))
            test.expect(test.running, ["shop.db.0 on n0"])
        }
    }

    @Test func aPrimaryFromADiskSnapshotDoesNotOverwriteANewerCopy() async throws {
        try await DatabaseCluster.with { test in
            let snapshot = test.cluster.hosts[0].disk
            test.wait(10)
            test.run(.stop("shop"))
            test.run(.copy("shop.data", to: "n1"))
            let copied = test.writes(on: 1)
            test.cluster.reboot(0)
            test.cluster.hosts[0].disk = snapshot
            test.cluster.restart(0)
            test.wait(30)
            for _ in 0..<2 {
                test.run(.copy("shop.data", to: "n1"), refusal: "that the primary may lack")
                test.run(.copy("shop.data", to: "n2"))
            }
            test.expect(test.roles, ["primary", "diverged", "copy"])
            test.run(.promote("shop.data", node: "n1"))
            test.expect(test.writes(on: 1), copied)
        }
    }

    @Test func aVolumeCanMoveAfterADeployHasStopped() async throws {
        try await DatabaseCluster.with { test in
            let broken = DatabaseCluster.shop { service in
                service.process.args = ["db", "exit", "1", "after", "3"]
                service.update.minHealthyTime = .seconds(10)
                service.update.onFailure = .pause
            }
            test.deploy(broken, refusal: "was not rolled back")
            test.attempt { _ = try await $0.volumes.move("shop.data", to: "n1") { _ in } }
            test.rollBack()
            test.expect(test.running, ["shop.db.0 on n1"])
        }
    }

    @Test func promotingABrokenVolumeLeavesTheRestOfItsGroupAlone() async throws {
        let app = DatabaseCluster.shop { $0.volumes.append(Volume(name: "logs", destination: "/logs")) }
        try await DatabaseCluster.with(app) { test in
            test.run(.copy("shop.data", to: "n1"))
            test.cluster.loseVolumes(of: 0)
            test.cluster.restart(0)
            test.wait(60)
            test.attempt { try await OperatorCommand.reset("shop.logs", node: "n2").run(with: $0.volumes) }
            test.attempt { try await OperatorCommand.promote("shop.data", node: "n1").run(with: $0.volumes) }
            test.run { _ = try await $0.volumes.move("shop.data", to: "n2") { _ in } }
            test.expect(test.running, ["shop.db.0 on n2"])
        }
    }

    @Test func aDeployDoesNotSwitchToAnotherExistingVolume() async throws {
        try await DatabaseCluster.with { test in
            test.run { _ = try await $0.volumes.create("shop.leftover", on: "n0") }
            test.deploy(DatabaseCluster.shop { $0.volumes[0].name = "leftover" }, refusal: "may not find that data")
        }
    }

    /// A delete also trashes the copies, and does so later than the primary.
    @Test func undeleteBringsBackThePrimaryAndNotACopy() async throws {
        try await DatabaseCluster.with { test in
            for node in ["n1", "n2"] { test.run { _ = try await $0.volumes.copy("shop.data", to: node) { _ in } } }
            test.wait(10)
            test.run(.stop("shop"))
            let written = test.writes(on: 0)
            test.cluster.clockErrors[2] = 5
            test.run(.delete("shop.data", node: nil))
            test.run { _ = try await $0.volumes.undelete("shop.data", item: nil, isConfirmed: false) }
            test.expect(test.writes(on: 0), written)
        }
    }

    @Test func theTrashIsKeptWhileThePrimaryIsUnreachable() async throws {
        try await DatabaseCluster.with { test in
            test.move(to: "n1")
            test.cluster.powerOff(1)
            test.wait(60)
            test.skip(hours: 25)
            test.expect(test.trash, [1, 0, 0])
            test.cluster.reconnect()
            test.cluster.restart(1)
            test.wait(120)
            test.expect(test.trash, [0, 0, 0])
        }
    }

    @Test func aVolumeOverItsFreezeBudgetIsRetriedWhenTheBudgetChanges() async throws {
        @Sendable func app(maxFreeze: Duration) -> App {
            DatabaseCluster.shop {
                $0.standby = StandbyPolicy(copies: 2, every: .seconds(3600))
                $0.maxFreeze = maxFreeze
            }
        }
        try await DatabaseCluster.with(DatabaseCluster.shop()) { test in
            test.deploy(app(maxFreeze: .milliseconds(1)))
            test.wait(30)
            test.expect(test.roles.contains("copy"), false)
            // An attempt now would fail with another error.
            for host in test.cluster.hosts { host.faults.broken = [.firstPass] }
            test.wait(90)
            test.run(on: 0, refusal: "max_freeze") { throw StellarError(.aborted, await $0.problems.joined()) }
            for host in test.cluster.hosts { host.faults.broken = [] }
            test.deploy(app(maxFreeze: .seconds(2)))
            test.wait(30)
            test.expect(test.roles, ["primary", "copy", "copy"])
        }
    }

    @Test(arguments: [HostStep.firstPass, .freeze, .finalPass, .receiveVolume, .installVolume])
    func aFailedStandbyUpdateKeepsThePreviousCopy(step: HostStep) async throws {
        let app = DatabaseCluster.shop { $0.standby = StandbyPolicy(copies: 2, every: .seconds(10)) }
        try await DatabaseCluster.with(app) { test in
            test.wait(30)
            test.expect(test.roles, ["primary", "copy", "copy"])
            for host in test.cluster.hosts { host.faults.broken = [step] }
            test.wait(5)
            let before = (0..<3).map { test.writes(on: $0) }
            test.wait(60)
            test.expect([test.writes(on: 1), test.writes(on: 2)], [before[1], before[2]])
            test.expect(test.writes(on: 0) > before[0], true)
            test.run(on: 0, refusal: "cannot update the standby copy") {
                throw StellarError(.aborted, await $0.problems.joined())
            }
            for host in test.cluster.hosts { host.faults.broken = [] }
            test.wait(30)
            test.expect(min(test.writes(on: 1), test.writes(on: 2)) > before[0], true)
        }
    }
}

extension DatabaseCluster {
    /// Lets time pass, and waits for the next background pass.
    fileprivate func skip(hours: Int64) {
        wait(1)
        cluster.pass(hours: hours)
        wait(70)
    }
}
