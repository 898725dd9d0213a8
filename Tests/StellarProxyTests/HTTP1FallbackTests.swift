import StellarCore
import Testing

@testable import StellarProxy
@testable import StellarState

struct HTTP1FallbackTests {
    @Test func sparesGRPCOnlyOnce() {
        var route = CaddyConfiguration.Route(place: .init(host: "grpc.test", path: ""))
        route.options = .init()
        route.options?.upstream = .h2c
        var apps = CaddyConfiguration.Apps()
        apps.hosts = [.init(name: "grpc.test", isSecure: true, routes: [route])]
        var fallback = HTTP1Fallback()
        fallback.isShortOfMemory = true
        for isExpected in [false, true] {
            fallback.crashed(now: .now)
            #expect(fallback.applies(to: apps) == isExpected)
        }
        _ = fallback.endIfDue(now: .now + .seconds(600))
        #expect(!fallback.applies(to: apps))
    }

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
