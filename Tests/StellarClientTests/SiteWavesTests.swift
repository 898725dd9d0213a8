import Testing

@testable import StellarClient

extension SiteWaves {
    /// Takes all steps that need no news, and returns the sites that begin.
    fileprivate mutating func begin(offline: String = "") -> String {
        var begun = ""
        while true {
            switch next() {
            case .begin(let site, _): begun += site
            case .chooseWave: chooseWave(online: Set(remaining).subtracting(offline.map(String.init)))
            case .wait, .end: return begun
            }
        }
    }

    /// Records the same news of several sites, and returns the sites that then begin.
    fileprivate mutating func after(_ sites: String, are phase: Phase, offline: String = "") -> String {
        for site in sites { record(phase, of: String(site)) }
        return begin(offline: offline)
    }

    fileprivate mutating func after(_ sites: String, have verdict: Verdict, offline: String = "") -> String {
        for site in sites { record(verdict, of: String(site)) }
        return begin(offline: offline)
    }

    /// Sites of which `a` has begun.
    fileprivate init(begun sites: String) {
        self.init(sites.map(String.init))
        _ = begin()
    }
}

struct SiteWavesTests {
    /// The waves of a deploy to the sites `a`, `b` and so on, as one word each. No site reports that it is live.
    private func waves(_ sites: String, offline: String = "", _ verdicts: [String: SiteWaves.Verdict] = [:]) -> [String]
    {
        var state = SiteWaves(sites.map(String.init))
        var waves: [String] = []
        while case let wave = state.begin(offline: offline), !wave.isEmpty {
            for site in wave.map(String.init) { state.record(verdicts[site] ?? .passed, of: site) }
            waves.append(wave)
        }
        return waves
    }

    @Test func oneThenAQuarterThenTheRestThenTheOffline() {
        #expect(waves("a") == ["a"])
        #expect(waves("abcdefghijkl") == ["a", "bcd", "efghijkl"])
        #expect(waves("abcdefgh", offline: "ae") == ["b", "cd", "fgh", "ae"])
        #expect(waves("ab", offline: "ab") == ["ab"])
    }

    @Test func onlyTheFirstWatchHoldsUpTheNextWave() {
        var state = SiteWaves(begun: "abcdefghijkl")
        let begun = [
            state.after("a", are: .live), state.after("a", have: .passed), state.after("bc", are: .live),
            state.after("d", are: .live),
        ]
        #expect(begun == ["", "bcd", "", "efghijkl"])
    }

    @Test func sitesThatAreLiveLeaveRoomForOthers() {
        var state = SiteWaves(begun: "abcdefghijklmnop")
        let begun = [
            state.after("a", have: .passed), state.after("bcde", are: .live), state.after("fg", are: .live),
            state.after("b", have: .failed), state.after("h", have: .passed),
        ]
        #expect(begun == ["bcde", "fghijklm", "no", "", ""])
    }

    @Test(arguments: [(SiteWaves.Verdict.failed, ""), (.passed, "defgh")])
    func aFailedReplicaHoldsUpTheNextWaveUntilTheVerdict(verdict: SiteWaves.Verdict, next: String) {
        var state = SiteWaves(begun: "abcdefgh")
        let begun = [
            state.after("a", have: .passed), state.after("b", are: .live), state.after("b", are: .failing),
            state.after("c", are: .live), state.after("b", have: verdict),
        ]
        #expect(begun == ["bc", "", "", "", next])
    }

    @Test func offlineSitesWaitForAllWatches() {
        var state = SiteWaves(begun: "abc")
        let begun = [
            state.after("a", have: .passed), state.after("b", are: .live, offline: "c"),
            state.after("b", have: .passed, offline: "c"),
        ]
        #expect(begun == ["b", "", "c"])
    }

    @Test func sitesThatAreLostInTheirWatchStopTheCurrentWave() {
        var state = SiteWaves(begun: "abcdefghijklmnop")
        let begun = [
            state.after("a", have: .passed), state.after("bcde", are: .live), state.after("bc", have: .unknown),
            state.after("f", are: .live),
        ]
        #expect(begun == ["bcde", "fghijklm", "", ""])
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
