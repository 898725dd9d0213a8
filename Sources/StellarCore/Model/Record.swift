/// A DNS record served by the cluster's nameserver.
public struct Record: Sendable, Hashable, Codable {
    /// A supported DNS record type. The raw values are the standard type names.
    public enum Kind: String, Sendable, Hashable, Codable, CaseIterable {
        /// An IPv4 address (RFC 1035).
        case a = "A"
        /// An alias for another name (RFC 1035).
        case cname = "CNAME"
        /// A mail exchanger (RFC 1035).
        case mx = "MX"
        /// Arbitrary text (RFC 1035).
        case txt = "TXT"
        /// The location of a service (RFC 2782). See ``Record/options``.
        case srv = "SRV"
        /// An IPv6 address (RFC 3596).
        case aaaa = "AAAA"
        /// A certificate authority that may issue certificates for the name (RFC 8659).
        case caa = "CAA"

        /// Creates a type from its case-insensitive name. Returns `nil` if the type is not supported.
        public init?(name: String) {
            self.init(rawValue: name.uppercased())
        }
    }

    /// The fields of an SRV record other than its target (RFC 2782).
    public struct SRVOptions: Sendable, Hashable, Codable, CustomStringConvertible {
        /// The service name, without the leading underscore.
        public var service: String
        /// The protocol, without the leading underscore: `tcp`, `udp` or `http`.
        public var `protocol`: String
        /// The target's priority. Clients try lower values first.
        public var priority: UInt16
        /// The target's relative weight among targets of the same priority.
        public var weight: UInt16
        /// The service's port on the target.
        public var port: UInt16

        /// Creates the options of an SRV record.
        public init(service: String, protocol: String, priority: UInt16 = 0, weight: UInt16 = 0, port: UInt16) {
            self.service = service
            self.protocol = `protocol`
            self.priority = priority
            self.weight = weight
            self.port = port
        }

        /// The fields as text: `service=web proto=http priority=0 weight=0 port=8080`.
        public var description: String {
            "service=\(service) proto=\(`protocol`) priority=\(priority) weight=\(weight) port=\(port)"
        }
    }

    /// The record type.
    public var type: Kind
    /// The record's name without a trailing dot, such as `example.redis.0.stellar`. It may start with the wildcard
    /// `*.`.
    public var name: String
    /// The record's data, in a format that depends on ``type``.
    ///
    /// - A and AAAA: an IP address.
    /// - CNAME and SRV: the target's DNS name.
    /// - MX: an optional preference and a host name, such as `10 mail.stellar`. The default preference is 0.
    /// - TXT: text of up to ``maximumTextLength`` bytes.
    /// - CAA: flags, tag and value, such as `0 issue "letsencrypt.org"`.
    public var value: String
    /// The remaining fields of an SRV record, or `nil` for other types.
    public var options: SRVOptions?
    /// How long clients may cache the record, in seconds. 0 disables caching.
    public var timeToLive: UInt32

    /// Creates a record. Call ``validate()`` to check it.
    public init(type: Kind, name: String, value: String, options: SRVOptions? = nil, timeToLive: UInt32 = 0) {
        self.type = type
        self.name = name
        self.value = value
        self.options = options
        self.timeToLive = timeToLive
    }
}
