import Glibc
import StellarCore

/// Why a record cannot be served.
struct RecordRejection: Error, Hashable {
    var reason: String
}

/// Converts records to DNS wire format.
enum ZoneRecords {
    /// Protocols whose SRV records are also published under `_tcp`, the form in RFC 2782. Clients of the original
    /// Stellar use `_http`.
    private static let overTCP: Set<String> = ["http", "unknown", ""]
    /// Stays well below the limit of 65,535 bytes, which applies to both a record and the whole message.
    private static let maximumTextBytes = 32 * 1024

    /// - Returns: One record or, for SRV, one record per protocol.
    static func owned(_ record: Record) throws(RecordRejection) -> [Zone.Owned] {
        guard let owner = DNSName(record.name)?.lowercased, owner != .root else {
            throw RecordRejection(reason: "invalid DNS name \"\(record.name)\"")
        }
        let ttl = record.timeToLive
        func one(_ type: DNSType, _ bytes: [UInt8], target: DNSName? = nil) -> [Zone.Owned] {
            let data = DNSRecordData(type, timeToLive: ttl, bytes)
            return [Zone.Owned(owner: owner, data: data, target: target?.lowercased)]
        }
        switch record.type {
        case .a:
            guard let address = IPv4Address(record.value) else { throw rejection(record, "an IPv4 address") }
            return one(.a, address.octets)
        case .aaaa:
            guard let bytes = IPv6Address(record.value)?.octets else { throw rejection(record, "an IPv6 address") }
            return one(.aaaa, bytes)
        case .txt: return one(.txt, strings(record.value))
        case .cname:
            let target = try self.target(record)
            return one(.cname, target.wire, target: target)
        case .mx:
            guard let (preference, host) = mailHost(record.value) else { throw rejection(record, "a mail host") }
            return one(.mx, [UInt8(preference >> 8), UInt8(preference & 0xff)] + host.wire, target: host)
        case .caa:
            guard let bytes = authorization(record.value) else {
                throw rejection(record, "a CAA value such as '0 issue \"letsencrypt.org\"'")
            }
            return one(.caa, bytes)
        case .srv: return try service(record, owner)
        }
    }

    private static func rejection(_ record: Record, _ expected: String) -> RecordRejection {
        RecordRejection(reason: "invalid value \"\(record.value)\" for \(record.name): expected \(expected)")
    }

    private static func target(_ record: Record) throws(RecordRejection) -> DNSName {
        guard let target = DNSName(record.value), target != .root else { throw rejection(record, "a DNS name") }
        return target
    }

    private static func service(_ record: Record, _ owner: DNSName) throws(RecordRejection) -> [Zone.Owned] {
        guard let options = record.options else { throw rejection(record, "a host with service, protocol and port") }
        let target = try self.target(record)
        var writer = DNSWriter(capacity: 32)
        writer.append(options.priority)
        writer.append(options.weight)
        writer.append(options.port)
        writer.append(target.wire)
        let data = DNSRecordData(.srv, timeToLive: record.timeToLive, writer.bytes)
        // The record may already be under its full owner name.
        guard owner.wire[1] != UInt8(ascii: "_") else {
            return [Zone.Owned(owner: owner, data: data, target: target.lowercased)]
        }
        let named = options.protocol.lowercased()
        let transports = (overTCP.contains(named) ? ["tcp", named] : [named]).filter { !$0.isEmpty }
        var records: [Zone.Owned] = []
        for transport in transports {
            let prefix = DNSName("_\(options.service)._\(transport)")?.lowercased
            guard let prefix, prefix.labels.count == 2, let full = prefix.followed(by: owner) else {
                throw rejection(record, "the service name \"\(options.service)\" to be a valid DNS label")
            }
            records.append(Zone.Owned(owner: full, data: data, target: target.lowercased))
        }
        return records
    }

    /// Encodes TXT data as length-prefixed strings of at most 255 bytes (RFC 1035, section 3.3.14). Clients join them.
    private static func strings(_ text: String) -> [UInt8] {
        var bytes: [UInt8] = []
        var rest = Array(text.utf8.prefix(maximumTextBytes))[...]
        repeat {
            let part = rest.prefix(255)
            bytes.append(UInt8(part.count))
            bytes.append(contentsOf: part)
            rest = rest.dropFirst(255)
        } while !rest.isEmpty
        return bytes
    }

    /// Parses an MX value: `10 mail.example`, or `mail.example` for preference 0.
    private static func mailHost(_ value: String) -> (preference: UInt16, host: DNSName)? {
        let parts = value.split(separator: " ")
        guard let last = parts.last, parts.count <= 2, let host = DNSName(String(last)) else { return nil }
        guard parts.count == 2 else { return (0, host) }
        return UInt16(parts[0]).map { ($0, host) }
    }

    /// Encodes a CAA value such as `0 issue "letsencrypt.org"`: flags, tag and value (RFC 8659, section 4.1).
    private static func authorization(_ value: String) -> [UInt8]? {
        let parts = value.split(separator: " ", maxSplits: 2, omittingEmptySubsequences: true)
        guard parts.count == 3, let flags = UInt8(parts[0]), (1...15).contains(parts[1].utf8.count),
            parts[1].utf8.allSatisfy({ (0x30...0x39).contains($0) || (0x61...0x7a).contains($0 | 0x20) })
        else { return nil }
        var text = parts[2].utf8[...]
        if text.first == UInt8(ascii: "\""), text.last == UInt8(ascii: "\""), text.count >= 2 {
            text = text.dropFirst().dropLast()
        }
        let tag = parts[1].lowercased().utf8
        return [flags, UInt8(tag.count)] + tag + text.prefix(maximumTextBytes)
    }
}
