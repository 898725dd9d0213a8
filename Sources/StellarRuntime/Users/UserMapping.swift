import StellarCore

/// Maps the user and group IDs of a container with `userns: auto` to host IDs (user_namespaces(7)).
///
/// The range is derived from the app's name. It is therefore the same on every node without being stored, so volumes
/// can move between nodes.
package struct UserMapping: Codable, Hashable, Sendable {
    package var containerID: UInt32 = 0
    package var hostID: UInt32
    package var size = Self.size

    /// The number of mapped IDs, enough to include `nobody`.
    package static let size: UInt32 = 1 << 16
    /// Room for 8,192 ranges. They lie above those of subuid(5) and below 2^31, which some software treats as negative.
    package static let hostIDs: Range<UInt32> = 0x4000_0000..<0x6000_0000

    package init(container id: String) {
        // Existing volumes are owned by these ids, so this formula must not change.
        let app = String(id.prefix { $0 != "." }.prefix(28).filter { $0 != "-" })
        let number = UInt32(fingerprint(of: app).suffix(4), radix: 16) ?? 0
        hostID = Self.hostIDs.lowerBound + number * Self.size % UInt32(Self.hostIDs.count)
    }

    /// The mapping as a line of `uid_map` or `gid_map`.
    package var line: String { "\(containerID) \(hostID) \(size)\n" }
}

extension OCISpecification {
    /// Gives the container a user namespace.
    ///
    /// - Parameter path: The user namespace that owns the container's network namespace, or nil to create a new one.
    mutating func map(_ mapping: UserMapping, path: String?) {
        linux.namespaces.append(Namespace(type: "user", path: path))
        (linux.uidMappings, linux.gidMappings) = ([mapping], [mapping])
        // The range may contain only mapped groups.
        let ping = "net.ipv4.ping_group_range"
        if linux.sysctl?[ping] == SpecDefaults.networkSettings[ping] { linux.sysctl?[ping] = "0 \(mapping.size - 1)" }
    }
}

extension ImageUser {
    /// Returns the user's host IDs.
    func onNode(_ mapping: UserMapping?) -> ImageUser {
        var user = self
        if let mapping {
            (user.uid, user.gid) = (mapping.hostID + uid % mapping.size, mapping.hostID + gid % mapping.size)
        }
        return user
    }
}
