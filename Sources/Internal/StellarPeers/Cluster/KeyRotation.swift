import StellarCore
import StellarState

/// Compares the keyrings of all nodes, to check whether a change is safe.
package enum KeyRotation {
    /// One node's keys, with the primary key first.
    package struct Ring: Sendable, Hashable {
        package var node: String
        package var keys: [Key]
    }

    package struct Key: Sendable, Hashable {
        package var fingerprint: String
        /// In bytes.
        package var size: Int

        package init(fingerprint: String, size: Int) {
            self.fingerprint = fingerprint
            self.size = size
        }
    }

    /// Returns an error if the change is invalid or would disconnect a reachable node.
    static func objection(to change: KeyChange, _ fingerprint: String, _ rings: [Ring]) -> StellarError? {
        func names(_ condition: (Ring) -> Bool) -> String? {
            let names = rings.filter(condition).map(\.node).sorted()
            return names.isEmpty ? nil : names.joined(separator: ", ")
        }
        func has(_ ring: Ring) -> Bool { ring.keys.contains { $0.fingerprint == fingerprint } }
        switch change {
        case .add: return nil
        case .use, .remove:
            guard rings.contains(where: has) else {
                return StellarError(.notFound, "no node has the key \(fingerprint)")
            }
            if change == .use, let without = names({ !has($0) }) {
                return StellarError(
                    .failedPrecondition,
                    "key \(fingerprint) is missing on \(without); add the key there first"
                )
            }
            if change == .remove, let users = names({ $0.keys.first?.fingerprint == fingerprint }) {
                return StellarError(
                    .failedPrecondition,
                    "\(fingerprint) is the primary key on \(users); switch to another key first"
                )
            }
            return nil
        }
    }
}
