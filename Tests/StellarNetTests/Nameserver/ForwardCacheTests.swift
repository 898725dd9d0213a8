import StellarTestKit
import Testing

@testable import StellarNet

struct ForwardCacheTests {
    private let start = ContinuousClock.now

    /// A query for an address, and a response that lasts a minute.
    private func exchange(_ name: String, bytes: Int = 4) throws -> (query: UpstreamQuery, response: [UInt8]) {
        var message: [UInt8] =
            [0, 1, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0] + (try #require(DNSName(name))).wire + [0, 1, 0, 1]
        let read: DNSQuery? = if case .query(let query) = DNSQuery.read(message) { query } else { nil }
        let query = UpstreamQuery(try #require(read))
        (message[2], message[7]) = (0x81, 1)
        return (
            query, message + [0xC0, 12] + DNSRecordData(.a, timeToLive: 60, [UInt8](repeating: 1, count: bytes)).bytes
        )
    }

    @Test func expiredResponseIsServedOnlyDuringOutage() throws {
        var cache = ForwardCache()
        let (query, response) = try exchange("example.org")
        cache.store(response, for: query, now: start)
        for (age, isOutage, left) in [
            (0, false, 60), (59, false, 1), (60, false, nil), (660, true, 5), (661, true, nil),
        ] {
            let found = cache.response(for: query, now: start + .seconds(age), isStaleAllowed: isOutage)
            try expectEqual(found.map { Int(try DNSMessage($0).answers[0].timeToLive) }, left, "after \(age) s")
        }
    }

    @Test func forwardCacheMemoryIsBounded() throws {
        var cache = ForwardCache()
        let (query, response) = try exchange("example.org")
        for _ in 0..<5000 { cache.store(response, for: query, now: start) }
        #expect(cache.order.count < 2000)
        for number in 0..<300 {
            let large = try exchange("n\(number).org", bytes: 60_000)
            cache.store(large.response, for: large.query, now: start)
        }
        let oldest = cache.response(for: query, now: start)
        #expect(oldest == nil && cache.count == ForwardCache.maximumBytes / 60_000)
    }
}
