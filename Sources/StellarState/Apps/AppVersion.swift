package import StellarStore

/// Identifies one state of an app: the store writes that its ``DesiredApp`` was merged from.
///
/// Only commands are ordered. Two versions with the same command are either equal or different.
package struct AppVersion: Sendable, Hashable {
    /// One write to the replicated store. Writes are ordered the same way on every node.
    package struct Write: Sendable, Hashable, Comparable, Codable {
        package var stamp: StoreStamp
        /// The node that made the write.
        package var origin: String

        package init(stamp: StoreStamp, origin: String) {
            self.stamp = stamp
            self.origin = origin
        }

        package init(_ entry: StoreEntry) { self.init(stamp: entry.stamp, origin: entry.origin) }

        /// Seconds since 1970.
        package var time: Int64 { Int64(stamp.milliseconds / 1000) }

        package static func < (left: Write, right: Write) -> Bool {
            (left.stamp, left.origin) < (right.stamp, right.origin)
        }
    }

    /// The latest user command.
    package var command: Write
    /// The rollout status that won the merge; nil if the command has none.
    package var status: Write?
    /// A checksum of the stamps of the placement records and the confirmed state.
    package var placements: UInt64

    package init(command: Write, status: Write?, placements: UInt64) {
        self.command = command
        self.status = status
        self.placements = placements
    }

    /// The node that last advanced the rollout, or else the node that ran the command.
    package var driver: String { (status ?? command).origin }
}
