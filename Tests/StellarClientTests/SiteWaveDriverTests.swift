import StellarCore
import Testing

@testable import StellarClient

@Suite(.timeLimit(.minutes(10)))
struct SiteWaveDriverTests {
    /// The watch of `b` ends only when `c` has begun, so this hangs unless they overlap.
    @Test func aFailureInAWatchIsReturnedAfterTheNextWaveHasBegun() async {
        let sites = ["a", "b", "c"]
        let driver = SiteWaveDriver(sites)
        let (lastWave, continuation) = AsyncStream<Void>.makeStream()
        let outcomes: [String] = await driver.run(sites, named: { $0 }) {
            Set(sites)
        } update: { site, _ in
            var status = DeployEvent.Status(service: "shop.web", state: .running)
            status.live = DeployEvent.Live(services: ["shop.web"], remainingWatch: .seconds(5))
            driver.record(.status(status), at: site)
            if site == "c" { continuation.finish() }
            guard site == "b" else { return ("\(site) passed", .passed) }
            for await _ in lastWave {}
            return ("b failed", .failed)
        }
        #expect(outcomes.sorted() == ["a passed", "b failed", "c passed"])
    }
}
