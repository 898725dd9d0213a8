import Testing

@testable import StellarClient

struct SiteWavesTests {
    /// The waves of a deploy to the sites `a`, `b` and so on, as one word each.
    private func waves(_ sites: String, offline: String = "", _ verdicts: [String: SiteWaves.Verdict] = [:]) -> [String]
    {
        var state = SiteWaves(sites.map(String.init))
        let online = Set(sites.filter { !offline.contains($0) }.map(String.init))
        var waves: [String] = []
        while case let wave = state.next(online: online), !wave.isEmpty {
            for site in wave { state.record(verdicts[site] ?? .passed, of: site) }
            waves.append(wave.joined())
        }
        return waves
    }

    @Test func oneThenAQuarterThenTheRestThenTheOffline() {
        #expect(waves("a") == ["a"])
        #expect(waves("abcdefghijkl") == ["a", "bcd", "efghijkl"])
        #expect(waves("abcdefgh", offline: "ae") == ["b", "cd", "fgh", "ae"])
        #expect(waves("ab", offline: "ab") == ["ab"])
    }

    @Test func aFailureStopsTheLaterWaves() {
        #expect(waves("abcde", offline: "e", ["a": .failed]) == ["a"])
        #expect(waves("abcde", offline: "e", ["d": .failed]) == ["a", "bc", "d"])
    }

    @Test(arguments: [SiteWaves.Verdict.unknown, .untested])
    func aSiteThatProvesNothingDoesNotWidenTheWave(verdict: SiteWaves.Verdict) {
        #expect(waves("abcdefgh", ["a": verdict]) == ["a", "b", "cd", "efgh"])
    }

    @Test func offlineSitesDoNotGetAReleaseThatNoOnlineSiteHasFinished() {
        #expect(waves("ab", offline: "b", ["a": .unknown]) == ["a"])
    }

    @Test func aReleaseThatTakesSitesOfflineStops() {
        #expect(waves("abcde", ["a": .unknown, "b": .unknown]) == ["a", "b"])
        #expect(waves("abcde", ["b": .unknown, "c": .unknown]) == ["a", "bc"])
    }
}
