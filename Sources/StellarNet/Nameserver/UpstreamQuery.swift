/// A query to send upstream. Clients with equal upstream queries share one exchange.
struct UpstreamQuery: Hashable, Sendable {
    /// The question, with its name lowercased.
    let question: DNSQuestion
    /// The client's DNSSEC flags, AD and CD (RFC 4035, section 3.2).
    private let flags: UInt16
    /// Whether the query has an OPT record (RFC 6891).
    private let isExtended: Bool
    private let wantsSignatures: Bool
    /// The client's own upstream servers; empty for the host's. Clients with different servers never share responses.
    var ownServers: [DNSUpstream] = []
    /// See ``ClientResolution/namespace``. It keeps a container from getting the cached responses of another one.
    var namespace: String?

    /// - Parameter target: replaces the client's name, see ``NameserverMachine/Decision/follow``.
    init(_ query: DNSQuery, target: DNSName? = nil) {
        question = DNSQuestion(
            name: (target ?? query.question.name).lowercased,
            type: query.question.type,
            classNumber: query.question.classNumber
        )
        flags = query.header.flags & DNSHeader.signatureFlags
        isExtended = query.extended != nil
        wantsSignatures = query.extended?.wantsSignatures ?? false
    }

    /// The bytes of the question section.
    var questionByteCount: Int {
        question.name.wire.count + 4
    }

    /// Whether a response with this question is for this query.
    func matches(_ echoed: DNSQuestion) -> Bool {
        echoed.name.lowercased == question.name && echoed.type == question.type
            && echoed.classNumber == question.classNumber
    }

    /// Encodes the query.
    func message(id: UInt16) -> [UInt8] {
        var writer = DNSWriter(capacity: 64)
        writer.append(id)
        writer.append(DNSHeader.recursionDesired | flags)
        writer.append(UInt16(1))
        writer.append(UInt16(0))
        writer.append(UInt16(0))
        writer.append(UInt16(isExtended ? 1 : 0))
        writer.append(question.name.wire)
        writer.append(question.type.rawValue)
        writer.append(question.classNumber)
        if isExtended {
            writer.append([0])
            writer.append(DNSType.opt.rawValue)
            writer.append(UInt16(DNSQuery.datagramBytes))
            writer.append(UInt32(wantsSignatures ? 0x8000 : 0))
            writer.append(UInt16(0))
        }
        return writer.bytes
    }
}

/// A client whose query was forwarded. Builds its response from the upstream outcome.
struct ForwardedClient: Sendable {
    let query: DNSQuery
    /// Whether the client uses TCP.
    let overStream: Bool
    /// Our own CNAMEs, which precede the servers' records.
    var aliases: [NameserverMachine.Alias] = []

    func response(_ outcome: Forwarding.Outcome) -> [UInt8] {
        switch outcome {
        case .response(let bytes): aliases.isEmpty ? relayed(bytes) : joined(bytes) ?? failure(.serverFailure)
        case .truncated: truncated()
        case .failure(let code): failure(code)
        }
    }

    private func failure(_ code: DNSResponseCode) -> [UInt8] {
        DNSResponseBuilder(query, overStream: overStream).finished(code)
    }

    private func truncated() -> [UInt8] {
        var bytes = DNSResponseBuilder(query, overStream: overStream).finished()
        bytes[2] |= UInt8(DNSHeader.truncated >> 8)
        return bytes
    }

    /// Returns the server's response with the client's query ID and original case.
    private func relayed(_ bytes: [UInt8]) -> [UInt8] {
        guard bytes.count <= query.limit(overStream: overStream) else { return joined(bytes) ?? truncated() }
        var reader = DNSReader(bytes)
        let range = DNSHeader.byteCount..<DNSHeader.byteCount + query.questionBytes.count
        guard let header = try? DNSHeader(&reader), range.upperBound <= bytes.count else {
            return failure(.serverFailure)
        }
        var writer = DNSWriter(capacity: bytes.count)
        writer.append(bytes)
        writer.store(query.header.id, at: 0)
        let flags = header.flags & ~DNSHeader.recursionDesired | DNSHeader.recursionAvailable
        writer.store(flags | query.header.flags & DNSHeader.recursionDesired, at: 2)
        var response = writer.bytes
        response.replaceSubrange(range, with: query.questionBytes)
        return response
    }

    /// Returns the zone's CNAMEs followed by as many of the server's records as fit, with names decompressed.
    private func joined(_ bytes: [UInt8]) -> [UInt8]? {
        guard let message = try? DNSMessage(bytes) else { return nil }
        var builder = DNSResponseBuilder(query, overStream: overStream)
        for alias in aliases { builder.answer(alias.data, owner: alias.owner) }
        for record in message.answers {
            guard let data = try? message.expandedData(of: record) else { return nil }
            let new = DNSRecordData(record.type, timeToLive: record.timeToLive, data)
            guard builder.answer(new, owner: record.name) else { break }
        }
        return builder.finished(message.header.code)
    }
}
