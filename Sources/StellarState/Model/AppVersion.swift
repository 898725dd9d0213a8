package import StellarStore

/// Which write said what should run of an app. The newest holds, everywhere and whole.
///
/// A command's write comes first, and then what its rollout made of it since. So whatever a daemon decides by itself gives way to
/// every later command, also to one that was given on the other side of a split.
package struct AppVersion: Sendable, Hashable, Comparable {
    /// A write of the store.
    package struct Write: Sendable, Hashable, Comparable {
        package var stamp: StoreStamp
        package var origin: String

        package init(stamp: StoreStamp, origin: String) {
            self.stamp = stamp
            self.origin = origin
        }

        package static func < (left: Write, right: Write) -> Bool {
            (left.stamp, left.origin) < (right.stamp, right.origin)
        }
    }

    package var command: Write
    /// The newest turn of the rollout that the command began; nil before the second.
    package var turn: Write?

    package init(stamp: StoreStamp, origin: String, turn: Write? = nil) {
        (command, self.turn) = (Write(stamp: stamp, origin: origin), turn)
    }

    package init(_ entry: StoreEntry) {
        self.init(stamp: entry.stamp, origin: entry.origin)
    }

    package static func < (left: AppVersion, right: AppVersion) -> Bool {
        if left.command != right.command { return left.command < right.command }
        guard let turn = right.turn else { return false }
        return left.turn.map { $0 < turn } ?? true
    }

    package var stamp: StoreStamp { command.stamp }
    /// The node that took the command.
    package var origin: String { command.origin }
    /// When the command was given, in seconds since 1970.
    package var time: Int64 { Int64(stamp.milliseconds / 1000) }
}
