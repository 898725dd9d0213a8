import StellarCore
import Testing

@testable import StellarNet

@Suite struct RecentResponsesTests {
    private static let query: [UInt8] = [1, 2] + Array(0..<30)
    private static let response: [UInt8] = [1, 2] + Array(100..<140)

    @Test func cachedResponseUsesNewQueryID() {
        var recent = RecentResponses()
        let now = ContinuousClock.now
        recent.store(Self.response, to: Self.query, from: nil, version: 1, now: now)
        let again = [9, 8] + Self.query.dropFirst(2)
        #expect(recent.response(to: again, from: nil, version: 1, now: now) == [9, 8] + Self.response.dropFirst(2))
        // A different name, or the same name in a different case.
        #expect(recent.response(to: again.dropLast() + [99], from: nil, version: 1, now: now) == nil)
        // Entries are invalid after a zone change, and they expire.
        #expect(recent.response(to: again, from: IPv4Address(10, 0, 0, 1), version: 1, now: now) == nil)
        #expect(recent.response(to: again, from: nil, version: 2, now: now) == nil)
        #expect(recent.response(to: again, from: nil, version: 1, now: now + RecentResponses.lifetime) == nil)
        recent.store(Self.response, to: Self.query, from: nil, version: 1, isOfZone: true, now: now)
        #expect(recent.response(to: again, from: nil, version: 1, now: now + RecentResponses.lifetime) != nil)
        for bytes in [[], [1], Array(Self.query.prefix(12))] as [[UInt8]] {
            recent.store(Self.response, to: bytes, from: nil, version: 1, now: now)
            #expect(recent.response(to: bytes, from: nil, version: 1, now: now) == nil)
        }
    }

    @Test func distinctQueriesUseBoundedMemory() {
        var recent = RecentResponses()
        let now = ContinuousClock.now
        for number in 0...RecentResponses.maximumCount {
            let query = Self.query + [UInt8(number & 0xff), UInt8(number >> 8)]
            recent.store(Self.response, to: query, from: nil, version: 1, now: now)
        }
        #expect(recent.response(to: Self.query + [0, 0], from: nil, version: 1, now: now) == nil)
    }
}
