/// An error that describes an invalid DNS record.
public struct RecordError: Error, Sendable, Hashable, CustomStringConvertible {
    /// A message that explains why the record is invalid.
    public let description: String

    package init(_ description: String) {
        self.description = description
    }
}

extension Record {
    /// The maximum size of a TXT record's value, in bytes.
    ///
    /// A TXT record consists of strings of up to 255 bytes each (RFC 1035, section 3.3). DKIM keys need more than one.
    public static let maximumTextLength = 4096

    /// Validates the record's name and value.
    ///
    /// - Throws: ``RecordError`` if the name is not a valid DNS name, or the value is not valid for the record's type.
    public func validate() throws(RecordError) {
        // The name may start with a wildcard label (RFC 4592).
        guard Self.isName(name.hasPrefix("*.") ? String(name.dropFirst(2)) : name) else {
            throw RecordError("invalid record name \(quoted(name)): use a DNS name such as \"www.example.stellar\"")
        }
        switch type {
        case .a:
            guard IPv4Address(value) != nil else {
                throw RecordError("invalid value \(quoted(value)) for A record \(name): use an IPv4 address")
            }
        case .aaaa:
            guard Self.isIPv6(value) else {
                throw RecordError("invalid value \(quoted(value)) for AAAA record \(name): use an IPv6 address")
            }
        case .caa:
            guard Self.isAuthorization(value) else {
                throw RecordError(
                    "invalid value \(quoted(value)) for CAA record \(name): use the form '0 issue \"letsencrypt.org\"'"
                )
            }
        case .mx:
            let parts = value.split(separator: " ")
            guard parts.count == 1 || parts.count == 2 && UInt16(parts[0]) != nil,
                Self.isName(String(parts[parts.count - 1]))
            else {
                throw RecordError(
                    "invalid value \(quoted(value)) for MX record \(name): use the form \"10 mail.stellar\""
                )
            }
        case .cname, .srv:
            guard Self.isName(value) else {
                throw RecordError("invalid value \(quoted(value)) for \(type.rawValue) record \(name): use a DNS name")
            }
        case .txt:
            guard value.utf8.count <= Self.maximumTextLength else {
                throw RecordError(
                    "the TXT record \(name) has \(value.utf8.count) bytes; the limit is \(Self.maximumTextLength)"
                )
            }
        }
    }

    /// Returns whether `text` is an IPv6 address (RFC 4291, section 2.2).
    static func isIPv6(_ text: String) -> Bool {
        let halves = text.split(separator: "::", omittingEmptySubsequences: false).map(String.init)
        guard halves.count <= 2 else { return false }
        var groups = 0
        for (index, half) in halves.enumerated() where !half.isEmpty {
            let parts = half.split(separator: ":", omittingEmptySubsequences: false).map(String.init)
            for (place, part) in parts.enumerated() {
                let isLast = index == halves.count - 1 && place == parts.count - 1
                if isLast, IPv4Address(part) != nil {
                    groups += 2
                } else if (1...4).contains(part.utf8.count), part.allSatisfy({ $0.isASCII && $0.isHexDigit }) {
                    groups += 1
                } else {
                    return false
                }
            }
        }
        return halves.count == 2 ? groups < 8 : groups == 8
    }

    /// Returns whether `text` holds the flags, tag and value of a CAA record (RFC 8659, section 4.1).
    private static func isAuthorization(_ text: String) -> Bool {
        let parts = text.split(separator: " ", maxSplits: 2)
        return parts.count == 3 && UInt8(parts[0]) != nil && (1...15).contains(parts[1].count)
            && parts[1].allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber) }
    }

    /// Returns whether `name` is a valid DNS name (RFC 1035). A trailing dot and underscores (RFC 2782) are allowed.
    private static func isName(_ name: String) -> Bool {
        let name = name.hasSuffix(".") ? String(name.dropLast()) : name
        let plain = name.split(separator: ".", omittingEmptySubsequences: false).map { label in
            label.isEmpty ? "" : String(label.map { $0 == "_" ? "x" : $0 })
        }
        return Name.isHostName(plain.joined(separator: "."))
    }
}
