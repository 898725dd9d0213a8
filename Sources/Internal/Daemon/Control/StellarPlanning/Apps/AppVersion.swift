package import struct StellarStore.StoreStamp

/// Identifies one state of an app by the store writes that its ``DesiredApp`` was merged from.
///
/// Versions cannot be ordered. Even ``command`` goes back in time when a deploy arrives that a ``RolloutStatusKey/Sequel`` had missed.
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

        /// The time of the write, in seconds since 1970.
        package var time: Int64 { Int64(stamp.milliseconds / 1000) }

        package static func < (left: Write, right: Write) -> Bool {
            (left.stamp, left.origin) < (right.stamp, right.origin)
        }
    }

    /// The app's latest command, other than an override.
    package var command: Write
    /// The store write of the app's current rollout status; nil if the latest command has no rollout status.
    package var status: Write?
    /// A checksum of the writes of the overrides, the placement records, the volume claims and the outcomes of earlier commands.
    package var placements: UInt64

    package init(command: Write, status: Write?, placements: UInt64) {
        self.command = command
        self.status = status
        self.placements = placements
    }

    /// The node that last advanced the rollout, or else the node that ran the command.
    package var driver: String { (status ?? command).origin }
}
