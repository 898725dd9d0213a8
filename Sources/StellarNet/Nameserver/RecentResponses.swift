import StellarCore

/// A short-lived cache of encoded responses, for queries that a client repeats in quick succession.
///
/// Any change to the zone invalidates the cache. Upstream responses are reused for at most a second, so that their TTLs
/// stay accurate.
struct RecentResponses {
    static let lifetime = Duration.seconds(1)
    /// The lifetime of responses from the zone, whose TTLs do not count down.
    static let zoneLifetime = Duration.seconds(60)
    /// Bounds the cache, because queries with cookies can all differ (RFC 7873). Fits 1,000 names in 8 variants each.
    static let maximumCount = 8192

    private var responses: [Key: (bytes: [UInt8], end: ContinuousClock.Instant)] = [:]
    /// The zone version that the responses came from.
    private var version = 0

    /// - Parameter version: The zone's current version.
    /// - Returns: The cached response with the query's ID, or nil on a cache miss.
    func response(to query: [UInt8], from client: IPv4Address?, version: Int, now: ContinuousClock.Instant) -> [UInt8]?
    {
        guard query.count > DNSHeader.byteCount, version == self.version,
            let known = responses[Key(client: client, query: query)],
            now < known.end
        else { return nil }
        var bytes = known.bytes
        (bytes[0], bytes[1]) = (query[0], query[1])
        return bytes
    }

    /// Stores a response, unless it consists of only a header.
    mutating func store(
        _ response: [UInt8],
        to query: [UInt8],
        from client: IPv4Address?,
        version: Int,
        isOfZone: Bool = false,
        now: ContinuousClock.Instant
    ) {
        guard response.count > DNSHeader.byteCount, query.count > DNSHeader.byteCount else { return }
        if version != self.version || responses.count >= Self.maximumCount { responses = [:] }
        self.version = version
        responses[Key(client: client, query: query)] = (response, now + (isOfZone ? Self.zoneLifetime : Self.lifetime))
    }

    /// A query, compared without its two-byte ID. Hashed in one pass, because `Array` hashes byte by byte.
    private struct Key: Hashable {
        var client: IPv4Address?
        var query: [UInt8]

        func hash(into hasher: inout Hasher) {
            hasher.combine(client)
            query.withUnsafeBytes { hasher.combine(bytes: UnsafeRawBufferPointer(rebasing: $0[2...])) }
        }

        static func == (left: Key, right: Key) -> Bool {
            left.client == right.client && left.query[2...] == right.query[2...]
        }
    }
}
