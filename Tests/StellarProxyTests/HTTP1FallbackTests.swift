import Testing

@testable import StellarProxy

struct HTTP1FallbackTests {
    @Test func followsOnlyACrashForLackOfMemory() {
        var fallback = HTTP1Fallback()
        let now = ContinuousClock.now
        fallback.crashed(now: now)
        #expect(!fallback.applies(to: .init()))
        fallback.isShortOfMemory = true
        fallback.crashed(now: now)
        #expect(fallback.applies(to: .init()))
        let ends = [599, 600, 601].map { (seconds: Int) in fallback.endIfDue(now: now + .seconds(seconds)) }
        #expect(ends == [false, true, false] && !fallback.applies(to: .init()))
    }
}
