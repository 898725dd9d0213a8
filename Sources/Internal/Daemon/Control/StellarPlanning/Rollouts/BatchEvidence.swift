package import StellarCore

/// The free room and failing replicas that decide the next batch of a rollout's ``DesiredApp/growingServices``.
package struct BatchEvidence: Sendable {
    /// By node. A node without a measurement has no room for a ``GrownBatch``.
    package var memory: [String: NodeMemory] = [:]
    /// The number of containers for which each node is sure to have addresses. A node without an entry has no limit.
    package var addresses: [String: Int] = [:]
    /// The old replicas that do not serve.
    package var failing: Set<ContainerID> = []
    /// The services none of whose new replicas has been watched to the end.
    package var unwatched: Set<String> = []

    package init() {}
}
