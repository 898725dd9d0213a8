import Glibc
import StellarCore

/// A DNS response in human-readable form.
package struct NameserverAnswer: Sendable, Hashable {
    /// A record of the response.
    package struct Line: Sendable, Hashable {
        package var name: String
        /// The TTL in seconds.
        package var timeToLive: UInt32
        package var type: String
        /// The record's data in zone file format (RFC 1035, section 5).
        package var value: String
    }

    /// The response code, such as `NOERROR` or `NXDOMAIN`.
    package var code: String
    package var records: [Line]
    /// The source of the response, or the reason there is none.
    package var explanation: String

    init(_ message: DNSMessage, explanation: String) {
        code = message.header.code.text
        records = message.answers.map { record in
            Line(
                name: record.name.description,
                timeToLive: record.timeToLive,
                type: record.type.text,
                value: message.text(of: record)
            )
        }
        self.explanation = explanation
    }
}

extension DNSType {
    private static let names: [(DNSType, String)] = [
        (.a, "A"), (.ns, "NS"), (.cname, "CNAME"), (.soa, "SOA"), (.ptr, "PTR"), (.mx, "MX"), (.txt, "TXT"),
        (.aaaa, "AAAA"), (.srv, "SRV"), (.caa, "CAA"), (.any, "ANY"),
    ]

    /// `A`, or `TYPE65` (RFC 3597, section 5).
    var text: String { Self.names.first { $0.0 == self }?.1 ?? "TYPE\(rawValue)" }

    /// Parses a type name, ignoring case.
    init?(text: String) {
        let text = text.uppercased()
        if let known = Self.names.first(where: { $0.1 == text }) {
            self = known.0
        } else {
            guard text.hasPrefix("TYPE"), let number = UInt16(text.dropFirst(4)) else { return nil }
            rawValue = number
        }
    }
}

extension DNSResponseCode {
    fileprivate var text: String {
        let names = ["NOERROR", "FORMERR", "SERVFAIL", "NXDOMAIN", "NOTIMP", "REFUSED"]
        return names.indices.contains(Int(rawValue)) ? names[Int(rawValue)] : "RCODE\(rawValue)"
    }
}

extension DNSMessage {
    fileprivate func text(of record: DNSResourceRecord) -> String {
        guard let data = try? expandedData(of: record) else { return "?" }
        func name(_ offset: Int) -> String { DNSName(wire: Array(data.dropFirst(offset))).description }
        func number(_ offset: Int) -> UInt16 { UInt16(data[offset]) << 8 | UInt16(data[offset + 1]) }
        switch record.type {
        case .a where data.count == 4: return data.map { "\($0)" }.joined(separator: ".")
        case .aaaa where data.count == 16:
            return IPv6Address(rawValue: data.reduce(0) { $0 << 8 | UInt128($1) }).description
        case .cname, .ns, .ptr: return name(0)
        case .mx where data.count > 2: return "\(number(0)) \(name(2))"
        case .srv where data.count > 6: return "\(number(0)) \(number(2)) \(number(4)) \(name(6))"
        case .txt: return Self.strings(data)
        case .caa where data.count > 2 && data.count >= 2 + Int(data[1]):
            let (tag, value) = (data[2..<2 + Int(data[1])], data[(2 + Int(data[1]))...])
            return "\(data[0]) \(Self.plain(tag)) \"\(Self.plain(value))\""
        default:
            // RFC 3597, section 5.
            let digits = data.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined()
            return "\\# \(data.count) \(digits)"
        }
    }

    private static func strings(_ data: [UInt8]) -> String {
        var texts: [String] = []
        var rest = data[...]
        while let length = rest.popFirst() {
            texts.append("\"\(plain(rest.prefix(Int(length))))\"")
            rest = rest.dropFirst(Int(length))
        }
        return texts.joined(separator: " ")
    }

    /// Replaces unprintable bytes, so that an untrusted record cannot send escape sequences to the terminal.
    private static func plain(_ bytes: ArraySlice<UInt8>) -> String {
        bytes.map { (0x20..<0x7f).contains($0) ? String(UnicodeScalar($0)) : "." }.joined()
    }
}

/// Explains the source of a DNS response.
enum NameserverExplanation {
    static func text(
        _ name: DNSName,
        _ decision: NameserverMachine.Decision,
        zone: borrowing Zone,
        client: ZoneClient?,
        host: HostResolution
    ) -> String {
        let name = name.lowercased
        let servers = host.servers.map(\.description).joined(separator: ", ")
        switch decision {
        case .forward: return "not a cluster name; forwarded to \(servers)"
        case .follow: return "a CNAME to an external name; the target was forwarded to \(servers)"
        case .search:
            let domains = host.domains.joined(separator: ", ")
            guard !domains.isEmpty else {
                return
                    "a name without a dot must be a service on one of the app's networks, because the host has no search domains"
            }
            return "looked up in the host's search domains (\(domains)); forwarded to \(servers)"
        case .drop: return "not a query"
        case .respond: break
        }
        if let client, let text = text(name, zone: zone, client: client) { return text }
        if zone.isMade(name) { return "a user-created record" }
        if zone.entries(name) != nil { return "a record for replicas in the cluster" }
        if zone.exists(name) {
            return "the name exists but has no records: no replica is running, or only its subdomains have records"
        }
        return "the cluster has no such name; see: \(Remedy("nameserver", "list"))"
    }

    /// Explains a response that is specific to the client's app; nil for any other.
    private static func text(_ name: DNSName, zone: borrowing Zone, client: ZoneClient) -> String? {
        let app = client.app
        if let full = zone.names.ownAliases(name, for: client).first { return "an alias in \(app) for \(full)" }
        guard zone.entries(name, for: client) == nil else { return nil }
        if zone.entries(name) != nil { return "a service that shares no network with \(app)" }
        guard let full = zone.services(named: name, for: client).first else {
            if zone.proxyAddress(of: name, for: client) != nil { return "a host name that this node's proxy serves" }
            return zone.names.isShortHostname(name, of: client) ? "the short host name of \(app)'s replicas" : nil
        }
        let owner = full == name.ofService(in: app) ? "a service of \(app)" : "a service on a shared network"
        return "\(owner)\(zone.entries(full) == nil ? " without a running replica" : ""): \(full)"
    }
}
