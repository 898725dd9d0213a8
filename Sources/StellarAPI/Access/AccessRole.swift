import StellarPlatform

/// What a certificate of the cluster allows.
public enum AccessRole: String, Sendable, Hashable, CaseIterable {
    /// Reads what the cluster has and does, except environments and keys.
    case view
    /// Also changes apps, within what cannot make it root on a node.
    case deploy
    /// Everything that a person can do.
    case admin
    /// A node of the cluster: also the calls between daemons.
    case node

    /// Whether it allows what `other` allows.
    public func includes(_ other: AccessRole) -> Bool {
        let order: [AccessRole] = [.view, .deploy, .admin, .node]
        return (order.firstIndex(of: self) ?? 0) >= (order.firstIndex(of: other) ?? order.count)
    }
}

/// The name in a certificate of the cluster: the URI `stellar://CLUSTER/ROLE/NAME`, followed by `/PATTERN` for each of its ``apps``.
///
/// It has no address, so a node keeps its certificate when its address changes.
public struct AccessIdentity: Sendable, Hashable, CustomStringConvertible {
    /// The cluster's id.
    public var cluster: String
    public var role: AccessRole
    /// Of the node, person or program.
    public var name: String
    /// The names of the apps that its role is limited to, in which `*` is any text; none is all.
    public var apps: [String] = []

    public init(cluster: String, role: AccessRole, name: String) {
        (self.cluster, self.role, self.name) = (cluster, role, name)
    }

    /// What all of them begin with.
    public static let scheme = "stellar://"

    /// - Returns: nil for any other URI.
    public init?(uri: String) {
        // In bytes: each call of the API reads one, and characters are slow.
        guard uri.utf8.starts(with: Self.scheme.utf8) else { return nil }
        let parts = uri.utf8.dropFirst(Self.scheme.utf8.count)
            .split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false).map { Substring($0) }
        guard parts.count >= 3, !parts[0].isEmpty, let role = AccessRole(rawValue: String(parts[1])),
            let name = Self.decode(parts[2]), !name.isEmpty
        else { return nil }
        self.init(cluster: String(parts[0]), role: role, name: name)
        apps = parts.dropFirst(3).compactMap(Self.decode)
        guard apps.count == parts.count - 3, apps.allSatisfy(Self.isPattern), apps.isEmpty || !role.includes(.admin)
        else { return nil }
    }

    public var uri: String {
        Self.prefix(cluster: cluster, role) + ([name] + apps).map(Self.encode).joined(separator: "/")
    }

    /// Whether a text can be one of ``apps``.
    package static func isPattern(_ text: String) -> Bool {
        (1...63).contains(text.utf8.count)
            && text.utf8.allSatisfy("abcdefghijklmnopqrstuvwxyz0123456789-*".utf8.contains)
    }

    /// Whether its role holds for an app.
    public func covers(app: String) -> Bool {
        apps.isEmpty || Self.isPattern(app) && apps.contains { fnmatch($0, app, 0) == 0 }
    }

    /// What the URIs of all with a role in a cluster begin with.
    public static func prefix(cluster: String, _ role: AccessRole) -> String {
        "\(scheme)\(cluster)/\(role.rawValue)/"
    }

    /// `admin alice`
    public var description: String { "\(role.rawValue) \(name)" }

    /// Percent-encoding (RFC 3986, section 2.1) of everything but letters, digits, `-`, `.` and `_`.
    public static func encode(_ name: String) -> String {
        name.utf8.map { byte in
            switch byte {
            case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
                UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "-"), UInt8(ascii: "."), UInt8(ascii: "_"):
                String(UnicodeScalar(byte))
            default: "%" + (byte < 16 ? "0" : "") + String(byte, radix: 16, uppercase: true)
            }
        }.joined()
    }

    private static func decode(_ text: Substring) -> String? {
        var (bytes, rest) = ([UInt8](), Array(text.utf8)[...])
        while let byte = rest.popFirst() {
            guard byte == UInt8(ascii: "%") else {
                bytes.append(byte)
                continue
            }
            guard rest.count >= 2, let value = UInt8(String(decoding: rest.prefix(2), as: UTF8.self), radix: 16) else {
                return nil
            }
            bytes.append(value)
            rest = rest.dropFirst(2)
        }
        return String(validating: bytes, as: UTF8.self)
    }
}
