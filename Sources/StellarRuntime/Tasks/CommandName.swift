import Synchronization

/// Generates exec IDs. They must be unique across daemon restarts, because containerd reserves an ID until its process
/// is deleted.
package enum CommandName {
    private static let prefix = "stellar-exec-"
    /// The prefix of the IDs that this daemon process generates.
    private static let own = prefix + String(UInt64.random(in: 0...UInt64.max), radix: 36) + "-"
    private static let last = Atomic(0)

    package static func next() -> String { own + "\(last.add(1, ordering: .relaxed).newValue)" }

    /// Whether a previous daemon process generated the ID.
    static func isLeft(_ name: String) -> Bool { name.hasPrefix(prefix) && !name.hasPrefix(own) }
}
