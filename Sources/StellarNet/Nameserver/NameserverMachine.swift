import StellarCore

/// Decides whether to answer a query from the zone, refuse it or forward it.
///
/// ## Design
/// A pure function of the bytes, the zone and the client; the driver sends what it returns.
///
/// - Clients outside the allowed networks are refused, because open resolvers enable spoofing attacks and cluster names
///   are private.
/// - Names under `.stellar`, and other names in the zone, are never forwarded. A name that exists but has no record of
///   the requested type gets an empty response. A name that does not exist gets NXDOMAIN. Both responses include an SOA
///   record (RFC 2308).
/// - The same applies to reverse lookups of container addresses (`2.0.16.172.in-addr.arpa`).
/// - A container sees only the services that it can reach. It can use their short names (`redis`, `redis.0`, `tasks.redis`)
///   and aliases; see ``ServiceNames``. Within an app, an alias hides all other records of that name.
/// - Nothing is forwarded for a container on internal networks, because queries can carry data out (CVE-2024-29018).
/// - A container's address query for a ``Zone/ProxiedHost`` gets the address of this node.
/// - Any other address query for a single-label name is tried only in the host's search domains.
/// - Everything else is forwarded, if the client requests recursion.
/// - Owner names in responses point at the question, which preserves the client's case (draft-vixie-dnsext-dns0x20).
enum NameserverMachine {
    /// The maximum length of a CNAME chain within the zone. This also stops loops.
    static let maximumAliases = 8

    /// The sender of a query.
    struct Client: Sendable, Hashable {
        var address: IPv4Address?
        /// Whether the client is outside the allowed networks.
        var isStranger = false
        /// nil if the client is not a container.
        var container: ZoneClient?
    }

    enum Decision: Hashable, Sendable {
        case respond([UInt8])
        /// Send the client's query to the upstream servers.
        case forward(DNSQuery)
        /// A CNAME chain leaves the zone. Query the upstream servers for `target`, and prepend `aliases` to the answer.
        case follow(DNSQuery, aliases: [Alias], target: DNSName)
        /// Look up a single-label name in the host's search domains.
        case search(DNSQuery)
        case drop
    }

    /// One CNAME of a chain: its owner (nil: the question's name) and its target.
    struct Alias: Hashable, Sendable {
        var owner: DNSName?
        var data: DNSRecordData
    }

    /// - Parameter overStream: Whether the query came over TCP, which allows longer responses.
    static func decide(
        _ bytes: [UInt8],
        zone: borrowing Zone,
        client: Client = Client(),
        authority: Authority = .local,
        overStream: Bool
    ) -> Decision {
        switch DNSQuery.read(bytes) {
        case .drop: return .drop
        case .reject(let response): return .respond(response)
        case .query(let query):
            let answering = Answering(
                query: query,
                client: client.container,
                authority: authority,
                overStream: overStream
            )
            if client.isStranger { return answering.refusal(.refused) }
            let decision = answering.decide(zone)
            guard client.container?.access.isInternal == true else { return decision }
            switch decision {
            case .respond, .drop: return decision
            case .search: return answering.refusal(.noSuchName)
            case .forward, .follow: return answering.refusal(.serverFailure)
            }
        }
    }
}

/// The SOA, NS and address records of the nameserver's own domains.
struct Authority: Sendable, Hashable {
    /// The SOA timers. Only `minimum` matters, because the zone is never transferred. It is 0, because a missing name
    /// may belong to a container a moment later (RFC 2308, section 4).
    private static let times: [UInt32] = [60, 60, 86_400, 0]

    private let soa: DNSRecordData
    let server: DNSRecordData
    /// The nameserver's address.
    let address: DNSRecordData

    /// An additional domain that mirrors ``Zone/domain``.
    private let domain: DNSName?

    static let local = Authority(address: IPv4Address(127, 0, 0, 1))

    /// - Parameters:
    ///   - address: The nameserver's address.
    ///   - domain: An additional domain for the cluster. The root domain is treated as nil.
    init(address: IPv4Address, domain: DNSName? = nil) {
        self.domain = domain == .root ? nil : domain?.lowercased
        var writer = DNSWriter(capacity: 64)
        writer.append(Zone.server.wire)
        writer.append([10] + Array("hostmaster".utf8) + Zone.domain.wire)
        // The serial number is constant, because there are no secondary servers.
        writer.append(UInt32(1))
        for time in Self.times { writer.append(time) }
        soa = DNSRecordData(.soa, writer.bytes)
        server = DNSRecordData(.ns, Zone.server.wire)
        self.address = DNSRecordData(.a, address.octets)
    }

    /// Maps a name in the additional domain to ``Zone/domain``. Returns nil for other names.
    func own(_ name: DNSName) -> DNSName? {
        guard let domain, name.isWithin(domain) else { return nil }
        let wire = name.wire.dropLast(domain.wire.count) + Zone.domain.wire
        return wire.count <= DNSName.maximumBytes ? DNSName(wire: Array(wire)) : nil
    }

    /// The records of the domain itself and of the nameserver.
    func records(_ name: DNSName, _ type: DNSType) -> [DNSRecordData]? {
        switch name {
        case Zone.domain:
            switch type {
            case .soa, .any: [soa]
            case .ns: [server]
            default: nil
            }
        case Zone.server: type == .a || type == .any ? [address] : []
        default: nil
        }
    }

    /// Returns the SOA record for a negative response, and its owner. A name outside the cluster's domain is treated as
    /// its own zone.
    ///
    /// - Parameter asked: The name in the question.
    func denial(of name: DNSName, asked: DNSName) -> (owner: DNSName, data: DNSRecordData) {
        guard name.isWithin(Zone.domain) else { return (name, soa) }
        return (own(asked) == name ? domain ?? Zone.domain : Zone.domain, soa)
    }
}

/// Builds the response to one query.
private struct Answering {
    var query: DNSQuery
    var client: ZoneClient?
    var authority: Authority
    var overStream: Bool

    func decide(_ zone: borrowing Zone) -> NameserverMachine.Decision {
        if let extended = query.extended, extended.version > 0 { return refusal(.badVersion) }
        let question = query.question
        let isInternet = question.classNumber == DNSQuestion.internet || question.classNumber == DNSQuestion.anyClass
        guard isInternet, !question.type.isInstruction else { return refusal(.refused) }

        let asked = question.name.lowercased
        if let client, let decision = respond(as: zone.names.ownAliases(asked, for: client), in: zone) {
            return decision
        }
        let name = zone.entries(asked) == nil ? authority.own(asked) ?? asked : asked
        if let entries = zone.entries(name, for: client) { return respond(name, entries, zone) }
        if name.isWithin(Zone.domain) {
            if let records = authority.records(name, question.type) {
                return records.isEmpty ? denial(.noError, of: name) : answer(records)
            }
            let exists = zone.exists(name, for: client) || asked != name && zone.exists(asked)
            return denial(exists ? .noError : .noSuchName, of: name)
        }
        if zone.hasAddress(reverse: name) { return denial(.noSuchName, of: name) }
        if let client, let decision = respond(as: zone.services(named: name, for: client), in: zone) { return decision }
        // Erlang programs such as RabbitMQ do not start unless the output of `hostname -s` resolves.
        if let client, zone.names.isShortHostname(name, of: client) {
            return question.type == .a ? answer([DNSRecordData(.a, [127, 0, 0, 1])]) : denial(.noError, of: name)
        }
        if let client, question.type == .a || question.type == .aaaa,
            let address = zone.proxyAddress(of: name, for: client)
        {
            return question.type == .a ? answer([DNSRecordData(.a, address.octets)]) : denial(.noError, of: name)
        }
        let wantsRecursion = query.header.flags & DNSHeader.recursionDesired != 0
        if name.parent == .root, name != .root, question.type == .a || question.type == .aaaa {
            return wantsRecursion ? .search(query) : refusal(.noSuchName)
        }
        return wantsRecursion ? .forward(query) : refusal(.refused)
    }

    /// Answers with the records of all of these services, as Docker does if they share a name. Returns nil if there are none.
    private func respond(as services: [DNSName], in zone: borrowing Zone) -> NameserverMachine.Decision? {
        guard let first = services.first else { return nil }
        var entries: [Zone.Entry] = []
        for service in Set(services) { entries += zone.entries(service, for: client) ?? [] }
        return entries.isEmpty ? denial(.noError, of: query.question.name.lowercased) : respond(first, entries, zone)
    }

    func refusal(_ code: DNSResponseCode) -> NameserverMachine.Decision {
        .respond(DNSResponseBuilder(query, overStream: overStream).finished(code))
    }

    /// Adds the SOA record for a negative response.
    private func deny(_ name: DNSName, in builder: inout DNSResponseBuilder) {
        let soa = authority.denial(of: name, asked: query.question.name.lowercased)
        builder.authority(soa.data, owner: soa.owner)
    }

    private func denial(_ code: DNSResponseCode, of name: DNSName) -> NameserverMachine.Decision {
        var builder = DNSResponseBuilder(query, overStream: overStream, isAuthoritative: true)
        deny(name, in: &builder)
        return .respond(builder.finished(code))
    }

    private func answer(_ records: [DNSRecordData]) -> NameserverMachine.Decision {
        var builder = DNSResponseBuilder(query, overStream: overStream, isAuthoritative: true)
        for data in records { builder.answer(data) }
        if query.question.type == .ns { builder.additional(authority.address, owner: Zone.server) }
        return .respond(builder.finished())
    }

    /// Answers from the zone.
    private func respond(
        _ start: DNSName,
        _ found: [Zone.Entry],
        _ zone: borrowing Zone
    ) -> NameserverMachine.Decision {
        var builder = DNSResponseBuilder(query, overStream: overStream, isAuthoritative: true)
        var (name, entries) = (start, found)
        var owner: DNSName?
        var aliases: [NameserverMachine.Alias] = []
        let type = query.question.type
        if type != .cname, type != .any {
            // Unless the query is for the CNAME itself, follow the CNAME to its target.
            while let alias = entries.first(where: { $0.data.type == .cname }), let target = alias.target {
                guard aliases.count < NameserverMachine.maximumAliases else { return refusal(.serverFailure) }
                aliases.append(NameserverMachine.Alias(owner: owner, data: alias.data))
                (owner, name) = (target, target)
                if let next = zone.entries(target, for: client) {
                    entries = next
                } else if target.isWithin(Zone.domain) {
                    for alias in aliases { builder.answer(alias.data, owner: alias.owner) }
                    deny(target, in: &builder)
                    return .respond(builder.finished(zone.exists(target, for: client) ? .noError : .noSuchName))
                } else {
                    return .follow(query, aliases: aliases, target: target)
                }
            }
        }
        for alias in aliases { builder.answer(alias.data, owner: alias.owner) }
        append(entries, owner: owner, name, zone, to: &builder)
        return .respond(builder.finished())
    }

    private func append(
        _ entries: [Zone.Entry],
        owner: DNSName?,
        _ name: DNSName,
        _ zone: borrowing Zone,
        to builder: inout DNSResponseBuilder
    ) {
        // Answer ANY with a single record type (RFC 8482, section 4.1), to limit amplification.
        let type = query.question.type == .any ? entries[0].data.type : query.question.type
        let found = entries.filter { $0.data.type == type }
        guard !found.isEmpty else {
            deny(name, in: &builder)
            return
        }
        // Rotate the records, using the query's random ID as the offset.
        let first = Int(query.header.id) % found.count
        for entry in found[first...] + found[..<first] where !builder.answer(entry.data, owner: owner) { return }
        guard type == .srv || type == .mx else { return }
        var seen: Set<DNSName> = []
        for target in found.compactMap(\.target) where seen.insert(target).inserted {
            for entry in zone.entries(target, for: client) ?? [] where entry.data.type == .a || entry.data.type == .aaaa
            {
                builder.additional(entry.data, owner: target)
            }
        }
    }
}

extension DNSName {
    /// Whether this could be a short name. This quick check rules out most external names.
    private var mayBeShort: Bool {
        let last = lastLabel
        return last == 1 || wire[last].isDigit || wire[1] == UInt8(ascii: "_") || wire.starts(with: Self.tasksLabel)
    }

    /// The offset of the last label's text.
    private var lastLabel: Int {
        var (index, last) = (0, 1)
        while wire[index] != 0 {
            last = index + 1
            index += 1 + Int(wire[index])
        }
        return last
    }

    /// The labels of a short name, from the service's name on; nil for any other name.
    private var shortLabels: ArraySlice<ArraySlice<UInt8>>? {
        guard self != .root, mayBeShort else { return nil }
        let labels = labels
        var short = labels.drop { $0.first == UInt8(ascii: "_") }
        // `tasks.0` is a replica of a service named "tasks".
        if labels.count == 2, wire.starts(with: Self.tasksLabel), !labels[1].allSatisfy(\.isDigit) {
            short = short.dropFirst()
        }
        return short.count == 1 || short.count == 2 && short.last?.allSatisfy(\.isDigit) == true ? short : nil
    }

    /// The service that a short name refers to, such as `redis` for `tasks.redis`.
    var shortServiceName: DNSName? { shortLabels?.first.map { DNSName(wire: [UInt8($0.count)] + Array($0) + [0]) } }

    /// Expands a short name such as `redis`, `redis.0`, `tasks.redis` or `_site._tcp.redis` to its full name in `app`.
    func ofService(in app: String) -> DNSName? {
        guard let short = shortLabels else { return nil }
        let all = labels.dropLast(short.count) + [Array(app.utf8)[...]] + short
        let wire = all.flatMap { [UInt8(truncatingIfNeeded: $0.count)] + $0 } + Zone.domain.wire
        return wire.count <= Self.maximumBytes ? DNSName(wire: wire) : nil
    }

    /// Returns this name with `other` appended, or nil if the result is too long.
    func followed(by other: DNSName) -> DNSName? {
        let wire = wire.dropLast() + other.wire
        return wire.count <= Self.maximumBytes ? DNSName(wire: Array(wire)) : nil
    }
}

extension UInt8 {
    fileprivate var isDigit: Bool { (0x30...0x39).contains(self) }
}
