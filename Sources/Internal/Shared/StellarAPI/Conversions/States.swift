package import StellarCore

// The states that the API sends as strings. A newer daemon may send other values, which clients display unchanged.

/// The state of a node's claim on a subnet.
package enum ClaimState: String, Sendable {
    case held, confirming, disputed
}

/// The state of a node's proxy.
package enum ProxyState: String, Sendable {
    case running, unused, failed
}

extension ReplicaState {
    /// Parses the state of a replica in the API, which has a ``RestingState`` in place of `stopped`.
    package init?(apiWord word: String) {
        self.init(rawValue: RestingState(rawValue: word) == nil ? word : Self.stopped.rawValue)
    }
}

extension RuntimeReplicaStatus {
    /// The state of a replica whose node is unavailable, or cannot keep its status up to date.
    package static let unknownState = "unknown"

    package var isUnknown: Bool { state == Self.unknownState || isNodeUnavailable }

    /// The state in tables and in JSON.
    package var displayState: String { isNodeUnavailable ? Self.unknownState : state }

    package var replicaState: ReplicaState? { ReplicaState(apiWord: state) }
    package var isReady: Bool {
        replicaState == .running && !isNodeUnavailable && (health.isEmpty || replicaHealth == .healthy)
    }
    package var replicaHealth: Health? { Health(rawValue: health) }

    /// Whether the replica's node is not responding, so that its state is unknown. The original Stellar sends no node
    /// status.
    package var isNodeUnavailable: Bool {
        switch NodeStatus(rawValue: nodeStatus) {
        case .alive?, .suspect?: false
        case .dead?, .left?, .unreachable?, .unknown?: true
        case nil: !nodeStatus.isEmpty
        }
    }
}

extension ClusterNode {
    /// The node's status. The original Stellar lists only live nodes and sends no status, so an empty status means
    /// alive.
    package var nodeStatus: NodeStatus? { status.isEmpty ? .alive : NodeStatus(rawValue: status) }
}

extension NetworkClaim {
    package var claimState: ClaimState? { ClaimState(rawValue: state) }
}

extension ProxyUpstream {
    /// The status of a working upstream. For a failing one, the status is its last error.
    package static let up = "up"

    package var isUp: Bool { status == Self.up }
}

extension ProxyStatusResponse {
    package var proxyState: ProxyState? { ProxyState(rawValue: state) }
}
