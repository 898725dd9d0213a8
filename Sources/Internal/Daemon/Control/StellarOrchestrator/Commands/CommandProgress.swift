package import StellarPlanning

/// What a command tells its user while it runs. Only ``replica(_:)`` can come from another node.
package enum CommandProgress: Sendable, Hashable {
    case replica(SlotProgress)
    /// A message for the user to see at once.
    case note(String)
    /// A warning for the command's result.
    case warning(String)
    /// A warning about a port, which applies only if the deploy stays in effect.
    case portChange(String)
    /// A URL for the command's result. `service` is `app.service`, and `status` is nil if the URL was not requested.
    case url(String, service: String, status: Int?)
    /// The release serves, and only its watch is left.
    case live(LiveReport)
}

package typealias CommandProgressHandler = @Sendable (CommandProgress) -> Void
