import Testing

@testable import StellarNet

struct PathMTUSearchTests {
    private var search = PathMTUSearch()

    /// Runs one round on a path that carries packets up to `mtu`.
    private mutating func probe(mtu: UInt32) {
        let answered = Set(search.probes(upTo: 1420).filter { $0 <= mtu })
        search.record(answered: answered, upTo: 1420, at: search.due, interval: .seconds(20))
    }

    private mutating func settle(mtu: UInt32) { for _ in 0..<4 { probe(mtu: mtu) } }

    @Test mutating func followsThePathDownAndUp() {
        for (mtu, limit): (UInt32, UInt32?) in [(1500, nil), (1399, 1392), (1210, 1200), (1300, 1280), (1420, nil)] {
            settle(mtu: mtu)
            #expect(search.limit == limit && !search.isBlocked)
            #expect(search.probes(upTo: 1420).count <= 3)
        }
    }

    @Test mutating func lostPacketsDoNotLowerTheLimit() {
        for mtu: UInt32 in [28, 1200, 0, 1200, 28, 1420] {
            probe(mtu: mtu)
            #expect(search.limit == nil && !search.isBlocked)
        }
        #expect(search.due == .seconds(21))
    }

    @Test mutating func anOutageKeepsTheLimitAndBacksOff() {
        settle(mtu: 1280)
        settle(mtu: 0)
        #expect(search.limit == 1280 && !search.isBlocked)
        #expect(search.due == .seconds(35))
    }

    @Test mutating func aPathThatIsTooNarrowIsReportedUntilItRecovers() {
        settle(mtu: 500)
        #expect(search.isBlocked)
        probe(mtu: 1420)
        #expect(!search.isBlocked)
    }
}
