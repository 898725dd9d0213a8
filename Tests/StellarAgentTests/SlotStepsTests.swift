import StellarCore
import StellarLogs
import StellarPlanning
import StellarTestKit
import Testing

@testable import DaemonFakes
@testable import StellarAgent
@testable import StellarDaemon
@testable import StellarState

@Suite struct SlotStepsTests {
    private func sample(_ state: Character, _ ticks: UInt64, sleep: Duration? = nil) -> ProcessSample {
        ProcessSample(state: state, cpuTicks: ticks, sleep: sleep)
    }

    /// A restarted daemon continues where the previous one left off.
    @Test func restartCountSurvivesDaemonRestart() throws {
        func machine(
            _ past: PreviousSlotStatus,
            _ policy: RestartPolicy
        ) -> (machine: SlotMachine, effects: [SlotEffect]) {
            var machine = SlotMachine(id: SlotTable.id)
            _ = machine.apply(SlotTable.form(1, restart: policy))
            let container = SlotTable.container(1, .stopped)
            let effects = machine.passed(container, SlotTable.ending, past: past, now: SlotTable.now)
            return (machine, effects)
        }
        func timer(_ effects: [SlotEffect]) -> Duration? {
            effects.lazy.compactMap { if case .startTimer(_, let at) = $0 { at - SlotTable.start } else { nil } }.first
        }
        var past = PreviousSlotStatus(
            isOver: false,
            hasFailed: false,
            restartsInARow: 2,
            restarts: 5,
            reason: "it ended",
            output: ["last"],
            nextTry: 1007
        )
        let waiting = machine(past, .always)
        #expect(timer(waiting.effects) == .seconds(7) && waiting.machine.status.output == ["last"])
        // The process exited while the daemon was down. A short run increases the backoff, and a long run resets it.
        (past.nextTry, past.run) = (0, .seconds(3))
        let ended = machine(past, .always)
        #expect(timer(ended.effects) == .seconds(4) && ended.machine.status.restarts == 6)
        #expect(machine(past, RestartPolicy(condition: .always, maxRetries: 2)).machine.isAtRest)
        past.run = .seconds(300)
        #expect(timer(machine(past, .always).effects) == .seconds(1))
    }

    /// Status reports lag by a few tenths of a second, so the daemon may die before reporting that the process is
    /// running.
    @Test func interruptedStartCountsAsARun() throws {
        let ended = ObservedTask(pid: 7, status: .stopped, exitStatus: 3, exitedAt: 1003)
        var status = SlotStatus(state: .creating, startedAt: 900)
        status.restarts = 4
        status.endedPID = 6
        status.restartsInARow = 1
        let past = PreviousSlotStatus(ReplicaStatus(status, endpoints: []), at: 1000, ended)
        #expect(past.run == .seconds(3) && past.restartsInARow == 1 && past.restarts == 4)
        // The existing process is the previous one, so the next one never started.
        status.endedPID = 7
        #expect(PreviousSlotStatus(ReplicaStatus(status, endpoints: []), at: 1000, ended).run == nil)
        (status.state, status.nextTry) = (.restarting, 1003)
        #expect(PreviousSlotStatus(ReplicaStatus(status, endpoints: []), at: 1000, ended).run == nil)
        status.endedPID = 6
        #expect(PreviousSlotStatus(ReplicaStatus(status, endpoints: []), at: 1000, ended).run == .zero)
        status.state = .running
        #expect(PreviousSlotStatus(ReplicaStatus(status, endpoints: []), at: 1000, ended).run == .seconds(103))
        // The start was interrupted, so the replica gets a new container. The restart still counts.
        var machine = SlotMachine(id: SlotTable.id)
        let desired = SlotTable.form(1, restart: RestartPolicy(condition: .always, maxRetries: 1))
        _ = machine.apply(desired)
        machine.journal = .create
        var same = past
        same.specification = desired.specification
        _ = machine.passed(SlotTable.container(1, .stopped), SlotTable.ending, past: same, now: SlotTable.now)
        #expect(machine.tracker?.restartsInARow == 1)
    }

    @Test func aWaitingProcessHasStarted() {
        let start = ContinuousClock.now
        var watch = StartupCheck(now: start)
        #expect(watch.verdict([sample("R", 1)], now: start) == .wait)
        #expect(watch.verdict([sample("S", 2)], now: start + .milliseconds(3)) == .wait)
        #expect(watch.verdict([sample("S", 2)], now: start + .milliseconds(6)) == .wait)
        #expect(watch.verdict([sample("S", 3)], now: start + .milliseconds(9)) == .wait)
        #expect(watch.verdict([sample("S", 3)], now: start + .milliseconds(9) + StartupCheck.quietPeriod) == .running)
    }

    @Test func aProcessThatBecomesIdleCountsAsIdleFromThenOn() {
        let start = ContinuousClock.now
        var watch = StartupCheck(now: start)
        #expect(watch.verdict([sample("R", 1)], now: start) == .wait)
        #expect(watch.verdict([sample("S", 1)], now: start + .milliseconds(3)) == .wait)
        #expect(watch.verdict([sample("S", 1)], now: start + .milliseconds(3) + StartupCheck.quietPeriod) == .running)
    }

    @Test func aBusyProcessHasStartedAfterTheLimit() {
        let start = ContinuousClock.now
        var watch = StartupCheck(now: start)
        #expect(last(&watch, sample("R", 1), from: start, for: StartupCheck.limit - .milliseconds(100)) == .wait)
        #expect(watch.verdict([sample("R", 9)], now: start + StartupCheck.limit) == .running)
        #expect(watch.verdict([], now: start) == .ended)
        #expect(watch.verdict([sample("Z", 1)], now: start) == .ended)
    }

    /// On a busy machine, even a process that exits immediately takes longer to do so.
    @Test func timeWithoutACPUDoesNotCount() {
        let start = ContinuousClock.now
        var watch = StartupCheck(now: start)
        var process = sample("R", 1)
        process.delay = .seconds(2)
        let pause = StartupCheck.limit + .seconds(1)
        #expect(last(&watch, process, from: start, for: pause) == .wait)
        #expect(last(&watch, process, from: start + pause, for: .seconds(1)) == .running)
    }

    /// The whole machine paused, and the daemon with it.
    @Test func pauseBetweenSamplesDoesNotCount() {
        let start = ContinuousClock.now
        var watch = StartupCheck(now: start)
        #expect(watch.verdict([sample("R", 1)], now: start + .seconds(9)) == .wait)
        #expect(watch.verdict([], now: start + .seconds(9)) == .ended)
    }

    /// Returns the last verdict after sampling every 50 ms.
    private func last(
        _ check: inout StartupCheck,
        _ process: ProcessSample,
        from start: ContinuousClock.Instant,
        for time: Duration
    ) -> StartupCheck.Verdict {
        var verdict = StartupCheck.Verdict.wait
        for step in 1...Int(time / .milliseconds(50)) {
            verdict = check.verdict([process], now: start + .milliseconds(50 * step))
        }
        return verdict
    }

    @Test func aShortSleepIsAwaitedAndALongOneIsNot() {
        let start = ContinuousClock.now
        let later = start + .milliseconds(3) + StartupCheck.quietPeriod
        var short = StartupCheck(now: start)
        #expect(short.verdict([sample("S", 1, sleep: .milliseconds(300))], now: start) == .wait)
        #expect(short.verdict([sample("S", 1, sleep: .milliseconds(280))], now: later) == .wait)
        // The process wakes up between the reads of its state and of its remaining sleep.
        #expect(short.verdict([sample("S", 1)], now: start + .milliseconds(300)) == .wait)
        #expect(short.verdict([sample("R", 1)], now: start + .milliseconds(301)) == .wait)
        #expect(short.verdict([], now: start + .milliseconds(303)) == .ended)
        var long = StartupCheck(now: start)
        #expect(long.verdict([sample("S", 1, sleep: .seconds(1000))], now: start) == .wait)
        #expect(long.verdict([sample("S", 1, sleep: .seconds(999))], now: later) == .running)
        // Repeated short sleeps: a process that runs this long has started.
        var steps = StartupCheck(now: start)
        #expect(steps.verdict([sample("S", 1, sleep: .milliseconds(50))], now: start) == .wait)
        #expect(
            last(&steps, sample("S", 1, sleep: .milliseconds(50)), from: start, for: StartupCheck.limit) == .running
        )
    }

    @Test func childrenCountAsTheProcessItself() {
        let start = ContinuousClock.now
        let later = start + .milliseconds(3) + StartupCheck.quietPeriod
        let shell = sample("S", 1)
        // `sleep 0.3; exit 1`: the shell waits for its child.
        var script = StartupCheck(now: start)
        #expect(script.verdict([shell, sample("S", 0, sleep: .milliseconds(300))], now: start) == .wait)
        #expect(script.verdict([shell, sample("S", 0, sleep: .milliseconds(290))], now: later) == .wait)
        // A busy child, a new child, and one that ended.
        var busy = StartupCheck(now: start)
        #expect(busy.verdict([shell, sample("S", 4)], now: start) == .wait)
        #expect(busy.verdict([shell, sample("S", 5)], now: later) == .wait)
        #expect(busy.verdict([shell], now: later + StartupCheck.quietPeriod) == .wait)
        // Both wait; a child that has ended already does not matter.
        var server = StartupCheck(now: start)
        #expect(server.verdict([shell, sample("S", 4), sample("Z", 1)], now: start) == .wait)
        #expect(server.verdict([shell, sample("S", 4), sample("Z", 1)], now: later) == .running)
        // The end of the process itself decides.
        #expect(server.verdict([sample("Z", 1), sample("S", 4)], now: later) == .ended)
    }

    @Test func outOfMemoryIsReportedOnlyIfItIsKnown() {
        #expect(SlotRunner.describe(137) == "with status 137 (signal 9)")
        #expect(SlotRunner.describe(137, outOfMemory: true).contains("out of memory"))
        #expect(SlotRunner.describe(1, outOfMemory: true).contains("out of memory"))
        #expect(SlotRunner.describe(0, outOfMemory: true) == "with status 0")
        #expect(SlotRunner.describe(3) == "with status 3")
        #expect(SlotRunner.describe(nil) == "with an unknown status")
    }

    @Test func statIsParsedWithAnyProcessName() {
        let stat = "42 (a) b (c) S 1 42 42 0 -1 4194560 100 0 0 0 7 5 0 0 20 0 1 0 100"
        #expect(ProcessSample(stat: stat) == sample("S", 12))
        #expect(ProcessSample(stat: "nonsense") == nil)
    }

    @Test func plans() {
        let running = ObservedContainer(id: "a", task: ObservedTask(pid: 1, status: .running, exitStatus: 0))
        let paused = ObservedContainer(id: "a", task: ObservedTask(pid: 1, status: .paused, exitStatus: 0))
        let stopped = ObservedContainer(id: "a", task: ObservedTask(pid: 1, status: .stopped, exitStatus: 1))
        let bare = ObservedContainer(id: "a", task: nil)
        let wanted = SpecificationHash(of: .sample("web"))
        func plan(
            _ observed: ObservedContainer?,
            _ journal: SlotOperation?,
            attached: Bool = true,
            desired: Bool = true
        ) -> SlotPlan {
            SlotPlan.plan(wanted: desired ? wanted : nil, observed: observed, isAttached: attached, journal: journal)
        }
        #expect(plan(running, nil) == .adopt)
        #expect(plan(paused, nil) == .adopt)
        #expect(plan(stopped, nil) == .restart)
        #expect(plan(bare, nil) == .restart)
        #expect(plan(nil, nil) == .bringUp)
        #expect(plan(nil, .create) == .bringUp)
        #expect(plan(running, .create) == .adopt)
        #expect(plan(running, .create, attached: false) == .replace)
        #expect(plan(bare, .create) == .replace)
        #expect(plan(running, .replace) == .replace)
        var (same, other) = (running, running)
        same.specification = wanted
        other.specification = SpecificationHash(of: .sample("web", image: "other"))
        #expect(plan(same, nil) == .adopt)
        #expect(plan(other, nil) == .replace)
        #expect(plan(other, .create) == .replace)
        #expect(plan(running, .delete) == .replace)
        #expect(plan(running, nil, desired: false) == .remove)
        #expect(plan(nil, .delete, desired: false) == .remove)
        #expect(plan(nil, nil, attached: false, desired: false) == .nothing)
    }

    @Test func lastLinesAreCutAndSanitized() {
        let texts = ["one\rtwo\u{1b}[31m red", "", "three"]
        let records = texts.map { LogRecord(time: 1, stream: .stdout, text: Array($0.utf8)) }
        #expect(LogRecord.lines(of: records) == ["one", "two[31m red", "three"])
    }

    @Test func desiredAppRoundTrips() throws {
        let app = App.sample("demo", [.sample("web", image: "docker.io/library/busybox:latest", replicas: 2)])
        var assignment = Assignment()
        assignment[ContainerID(app: "demo", service: "web", replica: 1)] = "node.with.dots"
        let desired = DesiredApp(app: app, assignment: assignment, createdAt: 1_700_000_000)
        try expectEqual(DesiredApp(decoding: desired.encoded), desired)
        #expect(throws: (any Error).self) { try DesiredApp(decoding: Array("{}".utf8)) }
    }
}
