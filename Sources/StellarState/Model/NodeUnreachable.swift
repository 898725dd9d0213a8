/// A node did not do its share, and does it when it can.
package struct NodeUnreachable: DaemonError, Sendable {
    package var reason: Cause

    package init(reason: Cause) {
        self.reason = reason
    }

    package var code: ErrorCode { reason.code }
    package var message: String { reason.message }
}
