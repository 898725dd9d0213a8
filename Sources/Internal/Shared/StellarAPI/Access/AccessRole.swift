import StellarPlatform

/// The level of API access that a client certificate grants. Each role includes the ones before it.
public enum AccessRole: String, Sendable, Hashable, CaseIterable {
    /// Read-only access to the cluster, excluding environment variables and keys.
    case view
    /// Permission to change apps, except with settings that could give root access to a node.
    case deploy
    /// Full access for an operator.
    case admin
    /// The role of a node, which also allows the internal calls between daemons.
    case node

    /// Returns whether this role has all of the permissions of `other`.
    public func includes(_ other: AccessRole) -> Bool {
        let order: [AccessRole] = [.view, .deploy, .admin, .node]
        return (order.firstIndex(of: self) ?? 0) >= (order.firstIndex(of: other) ?? order.count)
    }
}

/// The identity in a certificate that the cluster issued.
///
/// It is encoded as the URI `stellar://CLUSTER/ROLE/NAME`, followed by `/PATTERN` for each entry in ``apps``. It
/// contains no IP address, so a node's certificate stays valid when its address changes.
public struct AccessIdentity: Sendable, Hashable, CustomStringConvertible {
    /// The ID of the cluster that issued the certificate.
    public var cluster: String
    /// The role that the certificate grants.
    public var role: AccessRole
    /// The name of the node, user or automated client.
    public var name: String
    /// Patterns for the names of the apps that the role is limited to. If empty, the role applies to all apps.
    ///
    /// In a pattern, `*` matches any sequence of characters. Only the view and deploy roles can be limited.
    public var apps: [String] = []

    /// Creates an identity that is not limited to specific apps.
    public init(cluster: String, role: AccessRole, name: String) {
        (self.cluster, self.role, self.name) = (cluster, role, name)
    }

    /// The prefix of every identity URI.
    public static let scheme = "stellar://"

    /// Parses an identity URI. Returns `nil` if the URI is malformed, or limits the admin or node role to specific
    /// apps.
    public init?(uri: String) {
        // This runs on every API call, so parse bytes, which is faster than parsing characters.
        guard uri.utf8.starts(with: Self.scheme.utf8) else { return nil }
        let parts = uri.utf8.dropFirst(Self.scheme.utf8.count)
            .split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false).map { Substring($0) }
        guard parts.count >= 3, !parts[0].isEmpty, let role = AccessRole(rawValue: String(parts[1])),
            let name = Self.decode(parts[2]), !name.isEmpty
        else { return nil }
        self.init(cluster: String(parts[0]), role: role, name: name)
        guard parts.count > 3 else { return }
        apps = parts.dropFirst(3).compactMap(Self.decode).filter(Self.isPattern)
        guard apps.count == parts.count - 3, !role.includes(.admin) else { return nil }
    }

    /// The identity as a URI, such as `stellar://CLUSTER/deploy/ci`. The name and the app patterns are percent-encoded.
    public var uri: String {
        Self.prefix(cluster: cluster, role) + ([name] + apps).map(Self.encode).joined(separator: "/")
    }

    /// Returns whether `text` is a valid pattern for ``apps``.
    package static func isPattern(_ text: String) -> Bool {
        (1...63).contains(text.utf8.count)
            && text.utf8.allSatisfy("abcdefghijklmnopqrstuvwxyz0123456789-*".utf8.contains)
    }

    /// Returns whether the identity's role applies to the named app.
    public func covers(app: String) -> Bool {
        apps.isEmpty || Self.isPattern(app) && apps.contains { fnmatch($0, app, 0) == 0 }
    }

    /// Returns whether the identity's role applies to an app, or to a service, replica or volume whose name starts with `APP.`.
    package func covers(name: String) -> Bool { covers(app: name.appPart) }

    /// Returns the URI prefix that is shared by all identities with the given cluster and role.
    public static func prefix(cluster: String, _ role: AccessRole) -> String {
        "\(scheme)\(cluster)/\(role.rawValue)/"
    }

    /// The role and the name, such as `admin alice`.
    public var description: String { "\(role.rawValue) \(name)" }

    /// Percent-encodes (RFC 3986, section 2.1) every byte except ASCII letters, digits, `-`, `.` and `_`.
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

extension String {
    /// The app in a name such as `shop.web` or `shop`.
    var appPart: String { String(prefix { $0 != "." }) }
}
