import StellarCore

/// Which ids of the node the users and groups of a container with `userns: auto` have (user_namespaces(7)).
///
/// The name of the app chooses the range. So it is the same on all nodes without any record, and volumes can move.
package struct UserMapping: Codable, Hashable, Sendable {
    package var containerID: UInt32 = 0
    package var hostID: UInt32
    package var size = Self.size

    /// Up to `nobody`.
    static let size: UInt32 = 1 << 16
    /// 8,192 ranges above those of subuid(5), and below 2^31, which some programs take for negative.
    static let hostIDs: Range<UInt32> = 0x4000_0000..<0x6000_0000

    package init(container id: String) {
        // Existing volumes are owned by these ids, so this formula must not change.
        let app = String(id.prefix { $0 != "." }.prefix(28).filter { $0 != "-" })
        let number = UInt32(fingerprint(of: app).suffix(4), radix: 16) ?? 0
        hostID = Self.hostIDs.lowerBound + number * Self.size % UInt32(Self.hostIDs.count)
    }

    /// As uid_map and gid_map have it.
    package var line: String { "\(containerID) \(hostID) \(size)\n" }
}

extension OCISpecification {
    /// Gives the container a user namespace.
    ///
    /// - Parameter path: of the one that owns its network namespace; nil makes a new one.
    mutating func map(_ mapping: UserMapping, path: String?) {
        linux.namespaces.append(Namespace(type: "user", path: path))
        (linux.uidMappings, linux.gidMappings) = ([mapping], [mapping])
        // It may name only groups that it has.
        let ping = "net.ipv4.ping_group_range"
        if linux.sysctl?[ping] == SpecDefaults.networkSettings[ping] { linux.sysctl?[ping] = "0 \(mapping.size - 1)" }
    }
}

extension ImageUser {
    /// The ids that the user has on the node.
    func onNode(_ mapping: UserMapping?) -> ImageUser {
        var user = self
        if let mapping {
            (user.uid, user.gid) = (mapping.hostID + uid % mapping.size, mapping.hostID + gid % mapping.size)
        }
        return user
    }
}
