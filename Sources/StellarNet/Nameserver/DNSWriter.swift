/// Writes the parts of a message, with numbers in network order.
struct DNSWriter {
    private(set) var bytes: [UInt8] = []

    init(capacity: Int = 256) {
        bytes.reserveCapacity(capacity)
    }

    mutating func append(_ value: UInt16) {
        bytes.append(UInt8(truncatingIfNeeded: value >> 8))
        bytes.append(UInt8(truncatingIfNeeded: value))
    }

    mutating func append(_ value: UInt32) {
        append(UInt16(truncatingIfNeeded: value >> 16))
        append(UInt16(truncatingIfNeeded: value))
    }

    mutating func append(_ content: some Collection<UInt8>) {
        bytes.append(contentsOf: content)
    }

    mutating func store(_ value: UInt16, at offset: Int) {
        bytes[offset] = UInt8(truncatingIfNeeded: value >> 8)
        bytes[offset + 1] = UInt8(truncatingIfNeeded: value)
    }
}

/// Builds a size-limited response to a query.
///
/// If an answer record does not fit, the truncation bit is set. Additional records that do not fit are omitted silently
/// (RFC 2181, section 9).
struct DNSResponseBuilder {
    /// The question is right after the header, so records point at its name.
    private static let questionPointer = [UInt8(0xc0), UInt8(DNSHeader.byteCount)]
    /// Root name, type, size, extended code, version, flags, no options.
    private static let optBytes = 11

    private var writer: DNSWriter
    private let query: DNSQuery
    private let limit: Int
    private var flags: UInt16
    private var answers: UInt16 = 0
    private var authorities: UInt16 = 0
    private var additionals: UInt16 = 0

    /// - Parameter isAuthoritative: Whether to set the AA flag (RFC 1035, section 4.1.1).
    init(_ query: DNSQuery, overStream: Bool, isAuthoritative: Bool = false) {
        self.query = query
        limit = query.limit(overStream: overStream) - (query.extended == nil ? 0 : Self.optBytes)
        let copied = query.header.flags & DNSHeader.recursionDesired
        flags = DNSHeader.response | DNSHeader.recursionAvailable | copied
        if isAuthoritative { flags |= DNSHeader.authoritative }
        writer = DNSWriter()
        writer.append(query.header.id)
        for _ in 0..<5 { writer.append(UInt16(0)) }
        writer.append(query.questionBytes)
    }

    /// Appends an answer record and returns whether it fit. A nil `owner` means the question's name.
    @discardableResult
    mutating func answer(_ data: DNSRecordData, owner: DNSName? = nil) -> Bool {
        guard append(data, owner: owner) else {
            flags |= DNSHeader.truncated
            return false
        }
        answers += 1
        return true
    }

    /// Appends an authority record if it fits. Call this after adding the answers.
    mutating func authority(_ data: DNSRecordData, owner: DNSName) {
        guard flags & DNSHeader.truncated == 0, append(data, owner: owner) else { return }
        authorities += 1
    }

    /// Appends an additional record if it fits. Call this last.
    mutating func additional(_ data: DNSRecordData, owner: DNSName?) {
        guard flags & DNSHeader.truncated == 0, append(data, owner: owner) else { return }
        additionals += 1
    }

    private mutating func append(_ data: DNSRecordData, owner: DNSName?) -> Bool {
        let name = owner?.wire ?? Self.questionPointer
        // A message has at most 64 KiB, and a record at least 12 bytes: the counts never overflow.
        guard writer.bytes.count + name.count + data.bytes.count <= limit else { return false }
        writer.append(name)
        writer.append(data.bytes)
        return true
    }

    /// Returns the encoded response.
    consuming func finished(_ code: DNSResponseCode = .noError) -> [UInt8] {
        if let extended = query.extended {
            writer.append([0])
            writer.append(DNSType.opt.rawValue)
            writer.append(UInt16(DNSQuery.datagramBytes))
            let signatures: UInt32 = extended.wantsSignatures ? 0x8000 : 0
            writer.append(UInt32(code.rawValue >> 4) << 24 | signatures)
            writer.append(UInt16(0))
            additionals += 1
        }
        writer.store(flags | code.rawValue & DNSHeader.codeMask, at: 2)
        writer.store(1, at: 4)
        writer.store(answers, at: 6)
        writer.store(authorities, at: 8)
        writer.store(additionals, at: 10)
        return writer.bytes
    }
}

/// An encoded record without its owner name: type, class, TTL, length and data.
struct DNSRecordData: Hashable, Sendable {
    let type: DNSType
    let bytes: [UInt8]

    /// - Parameter timeToLive: The TTL in seconds. Cluster records use 0, because containers change often and a query
    ///   takes only microseconds.
    init(_ type: DNSType, timeToLive: UInt32 = 0, _ data: some Collection<UInt8>) {
        self.type = type
        var writer = DNSWriter(capacity: 10 + data.count)
        writer.append(type.rawValue)
        writer.append(DNSQuestion.internet)
        writer.append(timeToLive)
        writer.append(UInt16(truncatingIfNeeded: data.count))
        writer.append(data)
        bytes = writer.bytes
    }
}
