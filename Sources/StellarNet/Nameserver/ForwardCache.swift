/// Responses of upstream servers, kept for as long as they say (RFC 1035, section 3.2.1; RFC 2308 for names that do not exist).
///
/// Pure. It is bounded: the response that came first goes first.
struct ForwardCache {
    /// Bytes of all responses; some 50,000 of usual size.
    static let maximumBytes = 8 << 20
    /// A longer time is cut to this: people change records, and wait for it to count.
    static let maximumSeconds: UInt32 = 3600
    /// The same for names that do not exist, or not with this type. RFC 2308, section 5, allows hours.
    static let maximumDenialSeconds: UInt32 = 60
    /// How long a response that is out of date is kept, for when no server responds (RFC 8767).
    static let staleSeconds: Int64 = 600
    /// What a client may keep of such a response.
    private static let staleTimeToLive: UInt32 = 5

    struct Entry {
        var response: [UInt8]
        /// Where the times to live are in the response.
        var times: [Int]
        var storedAt: ContinuousClock.Instant
        var seconds: UInt32
        /// Which insertion it is, as a name can be in ``order`` several times.
        var number: Int
    }

    private var entries: [UpstreamQuery: Entry] = [:]
    /// Insertions, the first one first, from ``head`` on.
    private(set) var order: [(query: UpstreamQuery, number: Int)] = []
    private var head = 0
    private var bytes = 0
    private var number = 0

    var count: Int { entries.count }

    /// Keeps a response, unless it says not to.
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
        // The list has also what was removed or replaced.
        if head > 1024 && head > order.count / 2 || order.count > 4 * entries.count + 1024 { compact() }
    }

    private mutating func compact() {
        order = order[head...].filter { entries[$0.query]?.number == $0.number }
        head = 0
    }

    private mutating func remove(_ query: UpstreamQuery) {
        if let old = entries.removeValue(forKey: query) { bytes -= old.response.count }
    }

    /// - Parameter isStaleAllowed: no server responds, so that a response that is out of date is better than none.
    /// - Returns: The response with what is left of its times to live; nil without one.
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

    /// How long a response may be kept, and where its times to live are; nil if it is not to be kept.
    private static func life(_ response: [UInt8], _ query: UpstreamQuery) -> (times: [Int], seconds: UInt32)? {
        guard let message = try? DNSMessage(response), !message.header.isTruncated else { return nil }
        let records = message.answers + message.authorities + message.additionals.filter { $0.type != .opt }
        // The time to live is followed by the length of the data.
        let times = records.map { $0.data.lowerBound - 6 }
        let isAnswer = message.answers.contains { $0.type == query.question.type || query.question.type == .any }
        guard message.header.code == .noError || message.header.code == .noSuchName else { return nil }
        guard !isAnswer else {
            let least = message.answers.map(\.timeToLive).min() ?? 0
            // RFC 2181, section 8: a number with the highest bit set is 0.
            return (times, least > UInt32(Int32.max) ? 0 : min(least, maximumSeconds))
        }
        // RFC 2308, section 5: without an SOA record a denial is not kept.
        guard let soa = message.authorities.first(where: { $0.type == .soa }), soa.data.count >= 20 else { return nil }
        let minimum = response[soa.data.upperBound - 4..<soa.data.upperBound].reduce(UInt32(0)) { $0 << 8 | UInt32($1) }
        return (times, min(soa.timeToLive, minimum, maximumDenialSeconds))
    }
}

/// Which upstream servers respond.
///
/// Pure. A server that did not respond gets queries after the others, until it responds again; when none responds, one query a
/// second finds out whether that is still so, and the others fail at once.
struct UpstreamHealth {
    /// How long a server that did not respond comes after the others.
    static let avoidance = Duration.seconds(10)
    /// How often a query is sent while no server responds.
    static let probeInterval = Duration.seconds(1)

    private var silent: [DNSUpstream: ContinuousClock.Instant] = [:]
    private var lastProbe: ContinuousClock.Instant?

    mutating func responded(_ server: DNSUpstream) {
        if !silent.isEmpty { silent[server] = nil }
    }

    mutating func failed(_ server: DNSUpstream, now: ContinuousClock.Instant) {
        silent[server] = now
    }

    /// - Returns: The servers to try, the best one first; none where a query would fail as the last ones did.
    mutating func servers(_ all: [DNSUpstream], now: ContinuousClock.Instant) -> [DNSUpstream] {
        guard !silent.isEmpty else { return all }
        // What the host's configuration no longer has.
        silent = silent.filter { all.contains($0.key) }
        let avoided = all.filter { server in silent[server].map { now - $0 < Self.avoidance } ?? false }
        guard avoided.count == all.count else { return all.filter { !avoided.contains($0) } + avoided }
        if let lastProbe, now - lastProbe < Self.probeInterval { return [] }
        lastProbe = now
        return all
    }
}
