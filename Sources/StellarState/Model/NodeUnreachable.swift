/// A node could not do its part of a command. It catches up from the store when it is reachable again.
package struct NodeUnreachable: DaemonError, Sendable {
    package var reason: Cause

    package init(reason: Cause) {
        self.reason = reason
    }

    package var code: ErrorCode { reason.code }
    package var message: String { reason.message }
}
