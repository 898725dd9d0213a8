package import StellarCore
import StellarPlanning

/// The error thrown when a call to a node's agent gets no response. The node receives the app's desired state through store
/// replication once it is reachable again.
package struct NodeUnreachable: DaemonError, Sendable {
    package var reason: StellarError

    package init(reason: StellarError) {
        self.reason = reason
    }

    package var code: StellarError.Code { reason.code }
    package var message: String { reason.message }
}
