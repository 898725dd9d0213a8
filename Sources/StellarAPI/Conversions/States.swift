package import StellarCore

// The states that the API sends as strings, for the daemon that sends them and for clients that compare them. A later daemon may
// send others, which clients show as they are.

/// What a replica does.
package enum ReplicaState: String, Sendable {
    case waiting, pulling, creating, starting, running, restarting, stopped, failed, deleting, removed
}

/// What a pull does with an image, or with one of its layers.
package enum PullState: String, Sendable {
    case resolving, resolved, waiting, downloading, exists, downloaded, unpacking, done
}

/// A node, as the others see it.
package enum NodeStatus: String, Sendable {
    case alive, suspect, dead, left, unreachable, unknown
}

/// Whether a node has a write.
package enum ConvergenceState: String, Sendable {
    case reached, behind, dead, unreachable
}

/// A node's claim of a subnet.
package enum ClaimState: String, Sendable {
    case held, confirming, disputed
}

/// The proxy of a node.
package enum ProxyState: String, Sendable {
    case running, unused, failed
}

/// A step of a volume copy or move.
package enum VolumeStep: String, Sendable {
    case pulling, copying, stopping, finishing, copied, starting
}

extension ReplicaState {
    /// The word that tables show. The API reports both a finished replica and a job between runs as `stopped`.
    package func displayName(reason: String) -> String {
        guard self == .stopped else { return rawValue }
        return reason.hasPrefix("next run") ? "scheduled" : reason.hasPrefix("not run yet") ? "idle" : "completed"
    }
}

extension RuntimeReplicaStatus {
    package var displayState: String { replicaState?.displayName(reason: reason) ?? state }
    package var replicaState: ReplicaState? { ReplicaState(rawValue: state) }
    package var replicaHealth: Health? { Health(rawValue: health) }

    /// Its node does not respond, so what it does is not known. An original daemon sends no status of nodes.
    package var isNodeUnavailable: Bool {
        switch NodeStatus(rawValue: nodeStatus) {
        case .alive?, .suspect?: false
        case .dead?, .left?, .unreachable?, .unknown?: true
        case nil: !nodeStatus.isEmpty
        }
    }
}

extension ClusterNode {
    /// An original daemon lists only nodes that are alive, without a status.
    package var nodeStatus: NodeStatus? { status.isEmpty ? .alive : NodeStatus(rawValue: status) }
}

extension ClusterConvergence {
    package var convergenceState: ConvergenceState? { ConvergenceState(rawValue: state) }
}

extension NetworkClaim {
    package var claimState: ClaimState? { ClaimState(rawValue: state) }
}

extension ProxyUpstream {
    /// The status of one that responds. That of another is its last failure.
    package static let up = "up"

    package var isUp: Bool { status == Self.up }
}

extension ProxyStatusResponse {
    package var proxyState: ProxyState? { ProxyState(rawValue: state) }
}

extension VolumeCopyResponse {
    package var volumeStep: VolumeStep? { VolumeStep(rawValue: step) }
}
