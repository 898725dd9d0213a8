import StellarCore
import StellarPlanning
import Testing

@testable import StellarAgent
@testable import StellarDaemon
@testable import StellarState

/// Tests how a slot's state machine reacts to health checks.
@Suite struct SlotHealthTests {
    /// A machine whose process runs, and the effects of the last event.
    private struct World {
        var machine = SlotMachine(id: SlotTable.id)
        var now = SlotTable.now
        var effects: [SlotEffect] = []

        init(restart: RestartPolicy = .always, restartsUnhealthy: Bool = true, _ running: SlotRunner.Running? = nil) {
            var running = running ?? SlotRunner.Running(pid: 7, address: SlotTable.address)
            running.check = running.check ?? HealthCheck(probe: .tcp(port: 1), interval: .seconds(5), retries: 2)
            var slot = SlotTable.form(1, restart: restart).slot
            slot.service.healthCheck = running.check
            slot.service.restartsUnhealthy = restartsUnhealthy
            _ = machine.apply(DesiredSlot(slot))
            for event in [SlotTable.requested, SlotTable.observed(nil), SlotTable.image, SlotTable.done] {
                _ = event(&machine)
            }
            _ = machine.stepped(.started(running), now: now)
            effects = machine.stepped(.done, now: now)
        }

        var checks: [(number: Int, moment: ContinuousClock.Instant)] {
            effects.compactMap { if case .check(let number, _, _, let moment) = $0 { (number, moment) } else { nil } }
        }

        var timers: [(number: Int, moment: ContinuousClock.Instant)] {
            effects.compactMap { if case .startTimer(let timer, let moment) = $0 { (timer, moment) } else { nil } }
        }

        /// Runs the planned check.
        mutating func check(_ finding: ProbeResult) throws {
            let check = try #require(checks.last)
            now.instant = max(now.instant, check.moment)
            effects = machine.checked(check.number, finding, now: now)
        }
    }

    @Test func aReplicaServesWhileItIsHealthy() throws {
        var world = World()
        #expect(world.machine.status.health == .starting && !world.machine.status.isServing)
        try world.check(.unhealthy("not yet"))
        #expect(world.machine.status.healthReason == "not yet" && !world.effects.contains(.serve(true)))
        try world.check(.healthy)
        #expect(world.effects.contains(.serve(true)) && world.machine.status.healthReason.isEmpty)
        try world.check(.unhealthy("busy"))
        #expect(world.machine.status.isServing)
        // A check that could not run does not change the health.
        try world.check(.unknown)
        #expect(world.machine.status.isServing)
        try world.check(.unhealthy("dead"))
        #expect(world.effects.contains(.serve(false)) && world.machine.status.healthReason == "dead")
    }

    /// The replica gets one second to recover, and longer after each restart.
    @Test func anUnhealthyReplicaIsRestarted() throws {
        var world = World()
        try world.check(.healthy)
        for _ in 1...2 { try world.check(.unhealthy("dead")) }
        let timer = try #require(world.timers.last)
        #expect(timer.moment - world.now.instant == .seconds(1))
        var recovered = world
        try recovered.check(.healthy)
        #expect(recovered.effects.contains(.serve(true)))
        #expect(recovered.machine.timerFired(timer.number, now: recovered.now).isEmpty)

        world.now.instant = timer.moment
        world.effects = world.machine.timerFired(timer.number, now: world.now)
        #expect(world.machine.status.restarts == 1)
        _ = world.machine.stepped(.done, now: world.now)
        #expect(world.machine.status.state == .restarting && world.machine.status.reason == "it was unhealthy: dead")
        #expect(world.machine.status.health == nil)
        // The next failure gets a longer delay.
        #expect(world.machine.tracker?.restartsInARow == 1)
    }

    @Test func anUnhealthyReplicaKeepsRunningByDefault() throws {
        var world = World(restartsUnhealthy: false)
        try world.check(.healthy)
        for _ in 1...2 { try world.check(.unhealthy("dead")) }
        #expect(world.timers.isEmpty && world.machine.status.health == .unhealthy)
    }

    @Test func aReplicaThatWasNeverHealthyIsNotRestarted() throws {
        var world = World()
        try world.check(.missingProgram("curl: not found"))
        #expect(
            world.machine.status.health == .starting && world.machine.status.healthReason.contains("lacks a program")
        )
        try world.check(.missingProgram("curl: not found", isListening: true))
        #expect(world.machine.status.health == .unhealthy && world.timers.isEmpty)
        #expect(ReplicaStatus(world.machine.status, endpoints: []).wasNeverHealthy)
        let adopted = SlotRunner.Running(
            pid: 7,
            address: SlotTable.address,
            health: .unhealthy,
            pastCheck: PastCheck(wasNeverHealthy: true)
        )
        #expect(World(adopted).timers.isEmpty)
    }

    @Test func restartPolicyCanForbidUnhealthyRestart() throws {
        var world = World(restart: .never)
        try world.check(.healthy)
        for _ in 1...2 { try world.check(.unhealthy("dead")) }
        #expect(world.timers.isEmpty && !world.machine.status.isServing)
        #expect(world.machine.status.healthReason == "dead; it will not be restarted: the restart policy is never")
        for _ in 1...2 { try world.check(.unhealthy("worse")) }
        #expect(world.machine.status.healthReason == "worse; it will not be restarted: the restart policy is never")
        // A check with other timings keeps the result.
        var running = SlotRunner.Running(pid: 7, address: SlotTable.address)
        running.check = HealthCheck(probe: .tcp(port: 1), interval: .seconds(6), retries: 2)
        world.effects = world.machine.check(running, wasServing: false, world.now)
        #expect(world.machine.status.healthReason == "worse; it will not be restarted: the restart policy is never")
        try world.check(.healthy)
        #expect(world.machine.status.isServing && world.machine.status.healthReason.isEmpty)
    }

    @Test func aReadinessCheckFailsOnlyForAWrongAddressAndNeverRestarts() throws {
        var running = SlotRunner.Running(pid: 7, address: SlotTable.address)
        running.check = .readiness(port: 80)
        var world = World(running)
        func check(_ result: ProbeResult, for time: Duration) throws {
            let end = world.now.instant + time
            while world.now.instant < end {
                try world.check(result)
                #expect(world.timers.isEmpty && !world.machine.status.isServing)
            }
        }
        try check(.wrongAddress("temporary server"), for: .seconds(25))
        try check(.unhealthy("nothing"), for: .seconds(600))
        try check(.wrongAddress("loopback"), for: .seconds(25))
        #expect(world.machine.status.health == .starting && world.machine.status.healthReason == "loopback")
        try check(.wrongAddress("loopback"), for: .seconds(10))
        #expect(world.machine.status.health == .unhealthy)
        try world.check(.healthy)
        #expect(world.effects.contains(.serve(true)) && world.checks.isEmpty)
    }

    /// A daemon restart must not change the reported health.
    @Test func reportedHealthSurvivesDaemonRestart() throws {
        var running = SlotRunner.Running(pid: 7, address: SlotTable.address)
        running.health = .healthy
        #expect(World(running).machine.status.isServing)
        running.health = .unhealthy
        var unhealthy = World(running)
        #expect(!unhealthy.machine.status.isServing)
        try unhealthy.check(.unhealthy("dead"))
        #expect(unhealthy.timers.count == 1)
    }

    @Test func checksOfAnEarlierProcessDoNotCount() throws {
        var world = World()
        let old = try #require(world.checks.last)
        world.effects = world.machine.processEnded(pid: 7, SlotTable.ending, now: world.now)
        #expect(world.machine.status.health == nil)
        #expect(world.machine.checked(old.number, .healthy, now: world.now).isEmpty)
    }
}
