/// The supported versions of the Container Network Interface specification. Older results cannot name their interfaces.
package enum CNIVersion: String, Sendable, Hashable, Codable, CaseIterable, Comparable {
    case v0_3_1 = "0.3.1"
    case v0_4_0 = "0.4.0"
    case v1_0_0 = "1.0.0"

    package static func < (a: Self, b: Self) -> Bool {
        // All parts are single digits.
        a.rawValue < b.rawValue
    }
}

/// The commands of the specification: the values of `CNI_COMMAND`.
package enum CNICommand: String, Sendable, Hashable {
    case add = "ADD"
    case check = "CHECK"
    case delete = "DEL"
    case version = "VERSION"
}
