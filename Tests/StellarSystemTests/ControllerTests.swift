import Logging
import StellarCore
import Synchronization
import Testing

@testable import StellarSystem

@Suite struct ControllerTests {
    /// A clock that jumps to the end of each sleep.
    private final class SkippingClock: Sendable {
        private let start = ContinuousClock.now
        private let time = Mutex(Duration.zero)

        var elapsed: Duration { time.withLock { $0 } }

        var clock: HostClock {
            HostClock(
                continuous: { self.start + self.elapsed },
                monotonic: { .now },
                unixMilliseconds: { 0 },
                sleep: { end in self.time.withLock { $0 = max($0, end - self.start) } }
            )
        }
    }

    private let time = SkippingClock()

    private func controller(interval: Duration? = nil) -> Controller {
        let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
        return Controller(failure: "cannot work", interval: interval, clock: time.clock, logger: logger)
    }

    @Test func failuresBackOffAndASuccessResetsTheDelay() async {
        let controller = controller(interval: .seconds(100))
        let starts = Mutex<[Int64]>([])
        await controller.run {
            starts.withLock { $0.append(time.elapsed.components.seconds) }
            if controller.runs == 8 { controller.stop() }
            if controller.runs == 7 { #expect(controller.problems.isEmpty) }
            if controller.runs != 6 { throw StellarError(.unavailable, "disk full") }
        }
        #expect(starts.withLock { $0 } == [0, 1, 3, 7, 15, 30, 45, 145, 146])
        #expect(controller.problems == ["cannot work: disk full"])
    }

    @Test func onlyEarliestDeadlineTriggersARun() async {
        let controller = controller(interval: .seconds(100))
        await controller.run {
            if controller.runs == 0 { for seconds in [7, 3, 9] { controller.wake(after: .seconds(seconds)) } }
            if controller.runs == 2 { controller.stop() }
        }
        #expect(time.elapsed == .seconds(103))
    }

    @Test func changesDuringARunTriggerOneMoreRun() async {
        let controller = controller(interval: .seconds(100))
        await controller.run {
            if controller.runs == 0 { for _ in 0..<5 { controller.wake() } }
            if controller.runs == 2 { controller.stop() }
        }
        #expect(time.elapsed == .seconds(100))
    }

    @Test func theInitialRunCanBeSkipped() async {
        let controller = controller(interval: .seconds(100))
        await controller.run(waitsFirst: true) { controller.stop() }
        #expect(controller.runs == 1 && time.elapsed == .seconds(100))
    }

    @Test func aFeedTriggersARun() async {
        let controller = controller()
        let (feed, source) = AsyncStream<Int>.makeStream()
        await controller.run(on: [feed]) {
            if controller.runs == 0 { source.yield(1) } else { controller.stop() }
        }
        #expect(controller.runs == 2 && time.elapsed == .zero)
    }
}
