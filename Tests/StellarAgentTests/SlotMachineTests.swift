import StellarCore
import StellarPlanning
import StellarRPC
import Testing

@testable import StellarAgent
@testable import StellarDaemon
@testable import StellarState

/// Every state of a slot's machine with every event: the next state and the effects.
@Suite struct SlotMachineTests {
    @Test(arguments: SlotTable.states.map(\.name))
    func everyEventHasItsExpectedResult(_ name: String) throws {
        let lines = SlotTable.lines(of: name)
        let expected = SlotTable.expected.split(separator: "\n").filter { $0.hasPrefix("\(name) + ") }.map(String.init)
        #expect(lines == expected)
    }

    /// A recreated slot gets a new state machine, but the old machine's timers may still fire.
    @Test func aTimerOfAnEarlierMachineIsIgnored() throws {
        func backingOff(_ generation: Int) throws -> (machine: SlotMachine, timer: Int) {
            var machine = SlotMachine(id: SlotTable.id, generation: generation)
            let events = try #require(SlotTable.states.first { $0.name == "backingOff" }).events
            let effects = events.flatMap { $0(&machine) }
            for case .startTimer(let timer, _) in effects { return (machine, timer) }
            throw CancellationError()
        }
        let earlier = try backingOff(1)
        var (machine, timer) = try backingOff(2)
        #expect(machine.timerFired(earlier.timer, now: SlotTable.now).isEmpty)
        #expect(!machine.timerFired(timer, now: SlotTable.now).isEmpty)
    }

    /// A user starts the process during its backoff, and the timer fires meanwhile. That must not start a second
    /// process.
    @Test func anEarlierBackOffTimerStartsNoProcess() {
        var machine = SlotMachine(id: SlotTable.id)
        let policy = RestartPolicy(condition: .onFailure, maxRetries: 1)
        let attempt = [SlotTable.observed(nil), SlotTable.image, SlotTable.done, SlotTable.ended, SlotTable.done]
        _ = machine.apply(SlotTable.form(1, restart: policy))
        _ = machine.request(.noticed)
        for event in attempt { _ = event(&machine) }
        guard case .idle(.backingOff(let timer)) = machine.state else {
            Issue.record("it does not wait")
            return
        }
        _ = machine.request(.requested)
        _ = machine.timerFired(timer, now: SlotTable.now)
        for event in attempt { _ = event(&machine) }
        #expect(machine.isAtRest)
    }

    @Test func retryOfABlockedStartKeepsItsReason() {
        var machine = SlotMachine(id: SlotTable.id)
        var failure = SlotFailure(id: SlotTable.id, code: .failedPrecondition, reason: "waiting for secret pw")
        failure.isWaiting = true
        let attempt = [SlotTable.observed(nil), SlotTable.image, SlotTable.done]
        for event in [SlotTable.wanted, SlotTable.requested] + attempt { _ = event(&machine) }
        _ = machine.stepped(.failed(failure), now: SlotTable.now)
        for event in [SlotTable.done, SlotTable.done, { $0.request(.noticed) }] + attempt {
            _ = event(&machine)
            #expect(machine.status.state == .waiting && machine.status.reason == failure.reason)
        }
        for event in [SlotTable.started, SlotTable.done] { _ = event(&machine) }
        #expect(machine.status.state == .running && machine.status.reason.isEmpty)
    }

    @Test func theTableHasEveryState() {
        let names = Set(SlotTable.expected.split(separator: "\n").map { $0.prefix(while: { $0 != "+" }).dropLast() })
        #expect(names == Set(SlotTable.states.map { Substring($0.name) }))
    }
}
