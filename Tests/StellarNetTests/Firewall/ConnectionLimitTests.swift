import Testing

@testable import StellarNet

struct ConnectionLimitTests {
    @Test(arguments: [(0, [2048]), (8192, [2048, 2048, 4096]), (262_144, [8192, 65_536, 131_072])])
    func limitsGrowWithTheConntrackTable(tableSize: Int, expected: [Int]) {
        let limits = ConnectionLimit.all(tableSize: tableSize).map(\.connections)
        #expect(limits == expected)
    }
}
