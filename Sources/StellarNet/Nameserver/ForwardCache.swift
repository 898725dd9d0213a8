/// A cache of upstream responses that honours their TTLs (RFC 1035, section 3.2.1; RFC 2308 for negative responses).
///
/// The cache does no I/O. Its size is bounded, and it evicts the oldest entry first.
struct ForwardCache {
    /// The maximum total size, enough for about 50,000 typical responses.
    static let maximumBytes = 8 << 20
    /// The maximum TTL, so that record changes take effect within an hour.
    static let maximumSeconds: UInt32 = 3600
    /// The maximum TTL for negative responses. RFC 2308, section 5, allows hours.
    static let maximumDenialSeconds: UInt32 = 60
    /// How long to keep an expired response, in case no upstream server responds (RFC 8767).
    static let staleSeconds: Int64 = 600
    /// The TTL given to clients for an expired response.
    private static let staleTimeToLive: UInt32 = 5

    struct Entry {
        var response: [UInt8]
        /// The offsets of the TTL fields in the response.
        var times: [Int]
        var storedAt: ContinuousClock.Instant
        var seconds: UInt32
        /// The insertion number, needed because a query can appear in ``order`` more than once.
        var number: Int
    }

    private var entries: [UpstreamQuery: Entry] = [:]
    /// The insertions, oldest first, starting at ``head``.
    private(set) var order: [(query: UpstreamQuery, number: Int)] = []
    private var head = 0
    private var bytes = 0
    private var number = 0

    var count: Int { entries.count }

    /// Stores a response if it is cacheable.
    mutating func store(_ response: [UInt8], for query: UpstreamQuery, now: ContinuousClock.Instant) {
        guard response.count <= Self.maximumBytes / 16, let (times, seconds) = Self.life(response, query), seconds > 0
        else { return }
        remove(query)
        number += 1
        entries[query] = Entry(response: response, times: times, storedAt: now, seconds: seconds, number: number)
        order.append((query, number))
        bytes += response.count
        while bytes > Self.maximumBytes, head < order.count {
            let oldest = order[head]
            head += 1
            if entries[oldest.query]?.number == oldest.number { remove(oldest.query) }
        }
        // `order` also contains entries that were removed or replaced.
        if head > 1024 && head > order.count / 2 || order.count > 4 * entries.count + 1024 { compact() }
    }

    private mutating func compact() {
        order = order[head...].filter { entries[$0.query]?.number == $0.number }
        head = 0
    }

    private mutating func remove(_ query: UpstreamQuery) {
        if let old = entries.removeValue(forKey: query) { bytes -= old.response.count }
    }

    /// - Parameter isStaleAllowed: Whether to return an expired response, because no upstream server responds.
    /// - Returns: The cached response with its remaining TTLs, or nil on a cache miss.
    mutating func response(
        for query: UpstreamQuery,
        now: ContinuousClock.Instant,
        isStaleAllowed: Bool = false
    ) -> [UInt8]? {
        guard let entry = entries[query] else { return nil }
        let age = (now - entry.storedAt).components.seconds
        let isFresh = age < Int64(entry.seconds)
        guard isFresh || isStaleAllowed else {
            if age > Int64(entry.seconds) + Self.staleSeconds { remove(query) }
            return nil
        }
        guard isFresh || age <= Int64(entry.seconds) + Self.staleSeconds else { return nil }
        var response = entry.response
        for offset in entry.times {
            let stored = (0..<4).reduce(UInt32(0)) { $0 << 8 | UInt32(response[offset + $1]) }
            let left = isFresh ? stored - min(stored, UInt32(age)) : Self.staleTimeToLive
            for index in 0..<4 {
                response[offset + index] = UInt8(truncatingIfNeeded: left >> (24 - 8 * UInt32(index)))
            }
        }
        return response
    }

    /// Returns a response's TTL offsets and cache lifetime, or nil if it is not cacheable.
    private static func life(_ response: [UInt8], _ query: UpstreamQuery) -> (times: [Int], seconds: UInt32)? {
        guard let message = try? DNSMessage(response), !message.header.isTruncated else { return nil }
        let records = message.answers + message.authorities + message.additionals.filter { $0.type != .opt }
        // The time to live is followed by the length of the data.
        let times = records.map { $0.data.lowerBound - 6 }
        let isAnswer = message.answers.contains { $0.type == query.question.type || query.question.type == .any }
        guard message.header.code == .noError || message.header.code == .noSuchName else { return nil }
        guard !isAnswer else {
            let least = message.answers.map(\.timeToLive).min() ?? 0
            // RFC 2181, section 8: treat a TTL with the highest bit set as 0.
            return (times, least > UInt32(Int32.max) ? 0 : min(least, maximumSeconds))
        }
        // RFC 2308, section 5: do not cache a negative response without an SOA record.
        guard let soa = message.authorities.first(where: { $0.type == .soa }), soa.data.count >= 20 else { return nil }
        let minimum = response[soa.data.upperBound - 4..<soa.data.upperBound].reduce(UInt32(0)) { $0 << 8 | UInt32($1) }
        return (times, min(soa.timeToLive, minimum, maximumDenialSeconds))
    }
}
