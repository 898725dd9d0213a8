/// Why a replica is being reconciled.
package enum Occasion: Int, Sendable, Hashable, Comparable {
    /// The desired state changed, or a periodic check ran. Replicas that have exited or are backing off stay as they are.
    case noticed
    /// The replica's restart delay has expired.
    case due
    /// A user ran a command such as a deploy. Replicas that have exited or are waiting for their restart delay start
    /// immediately.
    case requested

    package static func < (left: Occasion, right: Occasion) -> Bool { left.rawValue < right.rawValue }
}
