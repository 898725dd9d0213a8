/// Responses that were just given: many clients ask the same, and again at once.
///
/// Pure. A response is given again until the zone changes; one of another server for a second at most, so that its times to
/// live are right.
struct RecentResponses {
    static let lifetime = Duration.seconds(1)
    /// Of records of the zone, whose times to live do not count down.
    static let zoneLifetime = Duration.seconds(60)
    /// Queries can differ in each byte, as those with cookies do (RFC 7873). A thousand names in 8 forms need less.
    static let maximumCount = 8192

    private var responses: [Key: (bytes: [UInt8], end: ContinuousClock.Instant)] = [:]
    /// Of the zone that they are from.
    private var version = 0

    /// - Parameter version: of the zone.
    /// - Returns: the response with the query's id; nil without one.
    func response(to query: [UInt8], version: Int, now: ContinuousClock.Instant) -> [UInt8]? {
        guard query.count > DNSHeader.byteCount, version == self.version, let known = responses[Key(query: query)],
            now < known.end
        else { return nil }
        var bytes = known.bytes
        (bytes[0], bytes[1]) = (query[0], query[1])
        return bytes
    }

    /// Keeps a response of more than a header.
    mutating func store(
        _ response: [UInt8],
        to query: [UInt8],
        version: Int,
        isOfZone: Bool = false,
        now: ContinuousClock.Instant
    ) {
        guard response.count > DNSHeader.byteCount, query.count > DNSHeader.byteCount else { return }
        if version != self.version || responses.count >= Self.maximumCount { responses = [:] }
        self.version = version
        responses[Key(query: query)] = (response, now + (isOfZone ? Self.zoneLifetime : Self.lifetime))
    }

    /// A query without its id, which is in the first two bytes. An array would be hashed byte by byte.
    private struct Key: Hashable {
        var query: [UInt8]

        func hash(into hasher: inout Hasher) {
            query.withUnsafeBytes { hasher.combine(bytes: UnsafeRawBufferPointer(rebasing: $0[2...])) }
        }

        static func == (left: Key, right: Key) -> Bool { left.query[2...] == right.query[2...] }
    }
}
