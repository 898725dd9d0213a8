package import StellarAPI
package import StellarRPC
package import StellarState

/// One node's result of a cluster-wide operation.
package struct NodeResult<Value: Sendable>: Sendable {
    package var node: NodeView
    /// The result, or nil if the node could not be called. Local errors are converted to `RPCError` too.
    package var result: Result<Value, RPCError>?

    package var value: Value? { try? result?.get() }

    package var failure: RPCError? {
        if case .failure(let error) = result { error } else { nil }
    }

    /// The node, marked as unreachable if the call failed.
    package var observed: NodeView { failure.map { node.unanswered($0.message) } ?? node }
}

/// The outcome of a cluster-wide change on one node.
package struct NodeOutcome: Sendable, Hashable {
    package enum State: Sendable, Hashable {
        case done
        /// The call failed, with this reason.
        case failed(String)
        /// The node was not called because it is down (`dead`) or advertises no API address (`withoutAPI`).
        case dead
        case withoutAPI
        /// The node held the data to be changed, but is no longer reachable.
        case lost
    }

    package var node: String
    package var state: State
}

extension NodeResult {
    /// nil for a node that has left the cluster.
    fileprivate var outcome: NodeOutcome? {
        let state: NodeOutcome.State? =
            switch result {
            case .success: .done
            case .failure(let error): .failed(error.message)
            case nil where !node.belongs: nil
            case nil: node.status == .dead ? .dead : .withoutAPI
            }
        return state.map { NodeOutcome(node: node.id, state: $0) }
    }
}

extension Array {
    /// Returns the outcomes, with the called nodes first. The other nodes have missed the change.
    func outcomes<Value>() -> [NodeOutcome] where Element == NodeResult<Value> {
        (filter { $0.result != nil } + filter { $0.result == nil }).compactMap(\.outcome)
    }

    /// The nodes that have no result.
    package func missing<Value>() -> [ClusterMissingNode] where Element == NodeResult<Value> {
        filter { $0.value == nil }.map(\.observed.missing)
    }

    /// Describes the first node that has no result, or returns nil if all nodes succeeded.
    package func firstFailure<Value>() -> String? where Element == NodeResult<Value> {
        first { $0.node.belongs && $0.value == nil }.map { share in
            "\(share.node.id): \(share.failure?.message ?? share.node.standing)"
        }
    }
}
