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

    @Test(arguments: [(7, 1, false), (8, 1, true), (8, 60, false)])
    func followsAKillBetweenMeasurements(kills: Int, secondsToCrash: Int, isExpected: Bool) {
        var fallback = HTTP1Fallback()
        let now = ContinuousClock.now
        for count in [7, kills, kills] { fallback.record(outOfMemoryKills: count, now: now) }
        fallback.crashed(now: now + .seconds(secondsToCrash))
        #expect(fallback.applies(to: .init()) == isExpected)
    }

    @Test(arguments: [("0::/a\n", "a/memory.events"), ("4:memory:/b\n0::/a\n", "memory/b/memory.oom_control")])
    func findsTheKillCount(cgroups: String, file: String) {
        #expect(ProxyLoadMonitor.memoryEventsFile(cgroups: cgroups) == "/sys/fs/cgroup/\(file)")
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
