import StellarCore
import StellarState

/// Compares the keyrings of all nodes, to check whether a change is safe.
package enum KeyRotation {
    /// One node's keys.
    package struct Ring: Sendable, Hashable {
        package var node: String
        /// The primary key is first.
        package var fingerprints: [String]
    }

    /// Returns an error if the change is invalid or would disconnect a reachable node.
    static func objection(to change: KeyChange, _ fingerprint: String, _ rings: [Ring]) -> StellarError? {
        func names(_ condition: (Ring) -> Bool) -> String? {
            let names = rings.filter(condition).map(\.node).sorted()
            return names.isEmpty ? nil : names.joined(separator: ", ")
        }
        func has(_ ring: Ring) -> Bool { ring.fingerprints.contains(fingerprint) }
        guard change != .add else { return nil }
        guard rings.contains(where: has) else {
            return StellarError(.notFound, "no node has the key \(fingerprint)")
        }
        if change == .use, let without = names({ !has($0) }) {
            return StellarError(
                .failedPrecondition,
                "key \(fingerprint) is missing on \(without); add the key there first"
            )
        }
        if change == .remove, let users = names({ $0.fingerprints.first == fingerprint }) {
            return StellarError(
                .failedPrecondition,
                "\(fingerprint) is the primary key on \(users); switch to another key first"
            )
        }
        return nil
    }
}
