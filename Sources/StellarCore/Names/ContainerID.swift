/// The ID of a replica, in the form `<app>.<service>.<replica>`.
///
/// It is also the container's ID in containerd, its default host name, and the first part of its DNS name.
public struct ContainerID: Sendable, Hashable, LosslessStringConvertible {
    /// The app's name.
    public var app: String
    /// The service's name.
    public var service: String
    /// The replica's number, starting at 0.
    public var replica: Int

    /// The maximum length of an ID, in characters. This is `HOST_NAME_MAX` on Linux; see sethostname(2).
    public static let maximumLength = 64
    /// The DNS domain of the cluster.
    public static let domain = "stellar"

    /// Creates an ID. The arguments are not validated.
    public init(app: String, service: String, replica: Int) {
        self.app = app
        self.service = service
        self.replica = replica
    }

    /// Parses an ID in the form `app.service.replica`.
    ///
    /// Returns `nil` unless both names are valid (see ``Name``), the replica is a decimal number without a sign or
    /// leading zeros, and the ID has at most ``maximumLength`` characters.
    public init?(_ description: String) {
        let parts = description.split(separator: ".", omittingEmptySubsequences: false)
        guard description.utf8.count <= Self.maximumLength, parts.count == 3,
            Name.problem(with: String(parts[0])) == nil, Name.problem(with: String(parts[1])) == nil,
            let replica = Int(parts[2]), replica >= 0, String(replica) == parts[2]
        else { return nil }
        self.init(app: String(parts[0]), service: String(parts[1]), replica: replica)
    }

    /// Whether this is the container of `sctl run` or of a job run, and not a replica.
    package var isTemporary: Bool { replica > AppFile.maximumReplicas }

    /// The ID as a string, such as `example.redis.0`.
    public var description: String { "\(app).\(service).\(replica)" }
    /// The replica's DNS name, such as `example.redis.0.stellar`.
    public var dnsName: String { "\(self).\(Self.domain)" }
    /// The DNS name of the replica's service, such as `example.redis.stellar`.
    public var serviceDNSName: String { "\(app).\(service).\(Self.domain)" }
}

extension ContainerID: Comparable {
    /// Orders IDs by app, service and replica number, so `a.b.2` comes before `a.b.10`.
    public static func < (a: Self, b: Self) -> Bool {
        (a.app, a.service, a.replica) < (b.app, b.service, b.replica)
    }
}

extension ContainerID: CodingKeyRepresentable {
    /// Parses a dictionary key. Returns `nil` if it is not a valid ID.
    public init?(codingKey: some CodingKey) { self.init(codingKey.stringValue) }

    /// The ``description`` as a key, so that a dictionary with IDs as its keys is encoded as an object.
    public var codingKey: any CodingKey { description.codingKey }
}

extension ContainerID: Codable {
    /// Decodes an ID from a string. Throws `DecodingError` if the string is not a valid ID.
    public init(from decoder: any Decoder) throws {
        self = try decoder.value(of: "a container id") { Self($0) }
    }

    /// Encodes the ID as its ``description``.
    public func encode(to encoder: any Encoder) throws {
        try description.encode(to: encoder)
    }
}
