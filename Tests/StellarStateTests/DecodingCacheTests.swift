import StellarStore
import Testing

@testable import StellarState

@Suite struct DecodingCacheTests {
    private let cache = DecodingCache<String>(bytes: 2000)

    @Test func equalEntriesAreDecodedOnce() {
        #expect(read(entry(), as: "first") == "first")
        #expect(read(entry(), as: "second") == "first")
    }

    @Test func entriesThatShareAStampAreToldApart() {
        for other in [
            entry(key: "b"), entry(value: [2]), entry(value: [1, 0]), entry(value: nil), entry(origin: "n1"),
        ] {
            #expect(read(entry(), as: "original") == "original")
            #expect(read(other, as: "other") == "other")
        }
    }

    @Test func oldEntriesAreNotKept() {
        for stored in (1...20).map({ entry(stamp: $0) }) { _ = read(stored, as: "kept") }
        #expect(read(entry(stamp: 20), as: "decoded") == "kept")
        #expect(read(entry(stamp: 1), as: "decoded") == "decoded")
    }

    @Test func onlyTheTwoNewestLargeEntriesAreKept() {
        let large = (1...3).map { entry(value: [UInt8](repeating: 0, count: 2000), stamp: $0) }
        for stored in large { _ = read(stored, as: "kept") }
        #expect(large.reversed().map { read($0, as: "decoded") } == ["kept", "kept", "decoded"])
    }

    private func read(_ entry: StoreEntry, as value: String) -> String { cache.value(for: [entry]) { value } }

    private func entry(key: String = "a", value: [UInt8]? = [1], stamp: UInt64 = 1, origin: String = "n0") -> StoreEntry
    {
        StoreEntry(StoreKey("bucket", key), value, stamp: StoreStamp(rawValue: stamp), origin: origin)
    }
}
