import StellarRPC
import Testing

@Suite struct RequestThrottleTests {
    private let start = ContinuousClock.now

    /// Two hundred requests of the largest size from one host, and one of another.
    @Test func onlyFloodingHostIsThrottled() {
        var pace = RequestThrottle()
        let delays = (0..<200).map { _ in pace.delay(of: 20_000, from: "a", now: start) }
        #expect(delays[0] == .zero && delays[1] == .zero)
        #expect(zip(delays, delays.dropFirst()).allSatisfy { $0 <= $1 })
        #expect(delays[199] > .seconds(30))
        #expect(pace.delay(of: 20_000, from: "b", now: start) == .zero)
        #expect(pace.delay(of: RequestThrottle.small, from: "a", now: start) == .zero)
    }

    @Test func idleHostIsNotThrottled() {
        var pace = RequestThrottle()
        for _ in 0..<10 { _ = pace.delay(of: 20_000, from: "a", now: start) }
        #expect(pace.delay(of: 20_000, from: "a", now: start + .seconds(3)) == .zero)
    }
}
