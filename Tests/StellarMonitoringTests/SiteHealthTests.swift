import StellarCore
import Testing

@testable import StellarMonitoring
@testable import StellarState

struct SiteHealthTests {
    private typealias Traffic = (_ sample: Int) -> [(path: String, status: Int, count: Int)]

    /// Runs a site for one sample of 15 seconds after another, and returns whether it is failing after each.
    private func run(samples: Int, _ traffic: Traffic) -> [Bool] {
        var site = SiteHealth()
        return (0..<samples).map { sample in
            for (path, status, count) in traffic(sample) { site.add(path: path, status: status, count: count) }
            return site.update(now: Int64(sample) * 15).failingSince != nil
        }
    }

    /// A different word for each number, without digits.
    private static func word(_ number: Int) -> String {
        String(decoding: String(number).utf8.map { $0 - UInt8(ascii: "0") + UInt8(ascii: "a") }, as: UTF8.self)
    }

    @Test func aBusySiteFailsAndRecoversWithinAMinute() {
        let states = run(samples: 60) { sample in
            ["/", "/a", "/b"].map { ($0, (20..<40).contains(sample) ? 500 : 200, 100) }
        }
        #expect(states.firstIndex(of: true) == 22 && states.lastIndex(of: true) == 40)
        #expect(!states[22...40].contains(false))
    }

    @Test(arguments: ["/", "/orders"]) func twoVisitorsAMinuteAreEnough(path: String) {
        let states = run(samples: 6) { $0.isMultiple(of: 2) ? [(path, 500, 1)] : [] }
        #expect(states == [false, false, false, false, true, true])
    }

    @Test func aFailureLastsUntilAVisitSucceeds() {
        let states = run(samples: 100) { $0 < 4 ? [("/", 500, 1)] : $0 == 99 ? [("/", 200, 1)] : [] }
        #expect(!states[3..<99].contains(false) && !states[99])
    }

    @Test func aFailureEndsWhenTheVisitorsAreServedByAnotherNode() {
        var site = SiteHealth()
        let states = (0..<30).map { sample in
            if sample < 4 { site.add(path: "/", status: 500) }
            return site.update(now: Int64(sample) * 15, worksElsewhere: true).failingSince != nil
        }
        #expect(states[3] && states.last == false)
    }

    @Test func redirectsHideNoFailure() {
        let states = run(samples: 8) { sample in
            [("/", 308, 1), ("/", 500, 1)] + (0..<5).map { ("/" + Self.word(sample * 5 + $0), 302, 1) }
        }
        #expect(states.last == true)
    }

    @Test func pagesWithIDsCount() {
        let states = run(samples: 12) { sample in
            ["/orders/\(sample)", "/users/a\(sample)f"].map { ($0, sample < 4 ? 200 : 500, 5) } + [("/", 200, 1)]
        }
        #expect(states.last == true)
    }

    @Test func aMonitorHidesNoBrokenHomePage() {
        #expect(run(samples: 12) { [("/", $0 < 4 ? 200 : 500, 2), ("/health", 200, 10)] }.last == true)
        #expect(!run(samples: 12) { _ in [("/", 500, 2), ("/api", 200, 10)] }.contains(true))
    }

    @Test func aShortOutageIsNoFailure() {
        #expect(!run(samples: 30) { [("/", [10, 11].contains($0) ? 503 : 200, $0 == 10 ? 1000 : 10)] }.contains(true))
    }

    @Test(arguments: [0, 1]) func aScannerIsNoFailure(visits: Int) {
        let states = run(samples: 40) { sample in
            (0..<2000).map { ("/" + Self.word(sample * 2000 + $0), 500, 1) }
                + (sample % 4 < visits ? [("/", 200, 1)] : [])
        }
        #expect(!states.contains(true))
    }

    @Test func aScannerHidesNoFailure() {
        let states = run(samples: 8) { sample in
            (0..<2000).map { ("/" + Self.word(sample * 2000 + $0), 404, 1) } + [("/", 500, 1)]
        }
        #expect(states.last == true)
    }

    @Test func oneBrokenURLIsNoFailureHoweverOftenItIsPolled() {
        #expect(!run(samples: 40) { [("/", 200, 20), ("/poll", $0 < 5 ? 200 : 500, 200)] }.contains(true))
    }

    @Test func aFailingSiteRaisesOneAlert() {
        var web = Service(name: "web", image: "nginx")
        web.endpoints = [Endpoint(service: "http", protocol: .http, host: "shop.test", port: 80)]
        for (condition, kind) in [
            (ClusterSnapshot.ReplicaState.Condition.ready, "site_failing"), (.unhealthy, "replicas_missing"),
        ] {
            var snapshot = ClusterSnapshot.three().running(condition, as: web)
            snapshot.failingSites = [("shop", nil)]
            #expect(snapshot.alerts.map(\.kind) == [kind])
            #expect(snapshot.alerts[0].summary.contains("restart_unhealthy") == (condition == .unhealthy))
        }
    }
}
