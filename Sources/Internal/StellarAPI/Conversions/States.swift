package import StellarCore

// The states that the API sends as strings. A newer daemon may send other values, which clients display unchanged.

/// Whether a write has been replicated to a node.
package enum ConvergenceState: String, Sendable {
    case reached, behind, dead, unreachable
}

/// The state of a node's claim on a subnet.
package enum ClaimState: String, Sendable {
    case held, confirming, disputed
}

/// The state of a node's proxy.
package enum ProxyState: String, Sendable {
    case running, unused, failed
}

/// A step of a volume copy or move.
package enum VolumeStep: String, Sendable {
    case pulling, copying, stopping, finishing, copied, starting
}

extension ReplicaState {
    /// The word to show if a message has no resting state: a progress event, or a status from version 0.4.0.
    package func displayName(reason: String) -> String {
        guard self == .stopped else { return rawValue }
        let isIdle = reason.hasPrefix("not run yet") || reason.hasPrefix("waiting for a proxy")
        let state: RestingState = reason.hasPrefix("next run") ? .scheduled : isIdle ? .idle : .completed
        return state.rawValue
    }
}

extension RuntimeReplicaStatus {
    /// The state of a replica whose node is unavailable, or cannot keep its status up to date.
    package static let unknownState = "unknown"

    package var isUnknown: Bool { state == Self.unknownState || isNodeUnavailable }

    /// The word that tables show. The API reports both a finished replica and a job between runs as `stopped`.
    package var displayState: String {
        if replicaState == .stopped, !restingState.isEmpty { return restingState }
        return replicaState?.displayName(reason: reason) ?? state
    }

    package var replicaState: ReplicaState? { ReplicaState(rawValue: state) }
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

    /// Whether the answering node reaches this one through `node`. Version 0.4.0 reports that only as text.
    package func isRelayed(by node: String) -> Bool { relay.isEmpty ? connection == "via \(node)" : relay == node }
}

extension ClusterConvergence {
    package var convergenceState: ConvergenceState? { ConvergenceState(rawValue: state) }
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

extension VolumeCopyResponse {
    package var volumeStep: VolumeStep? { VolumeStep(rawValue: step) }
}
