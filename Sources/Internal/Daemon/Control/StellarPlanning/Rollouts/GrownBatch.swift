import StellarCore

/// A batch that starts up to half of a service's replicas, after an earlier batch has shown that the new version works.
///
/// The old replicas whose successors already serve are removed meanwhile, so the full number is serving at all times. Eight
/// replicas go like this, and only the first and the last step are a ``RolloutBatch``:
///
///     old, serving    8   7   3   –
///     old, draining   –   1   4   3
///     new, serving    –   1   5   8
///     new, starting   1   4   3   –
///
/// If a node has no room for an extra replica, an old one that is no longer needed is replaced in place instead.
struct GrownBatch {
    /// The old replicas that a batch may remove, and the nodes and IDs for its new ones.
    struct Choices {
        /// The old replicas with their nodes, in the order in which they should go.
        var old: [(slot: ContainerID, node: String)]
        var failing: Set<ContainerID>
        /// The number of old replicas that the service can do without.
        var spare: Int
        /// The node of each new replica that the service still lacks.
        var targets: [String]
        /// The IDs for extra replicas.
        var freeIDs: [ContainerID]
    }

    private(set) var added: [(slot: ContainerID, node: String)] = []
    private(set) var replaced: [ContainerID] = []
    private(set) var removed: [ContainerID] = []

    /// The most replicas that a batch starts. The second batch then leaves no more than this for the third.
    static func size(for service: Service) -> Int { service.replicas / 2 }

    /// Returns nil if the batch would do no more than a ``RolloutBatch``.
    init?(_ service: Service, _ choices: Choices, room: inout BatchRoom) {
        // A failing replica is the one that is spare. Stopping a working one instead would cost capacity.
        let failing: [ContainerID] = Array(
            choices.old.map(\.slot).filter(choices.failing.contains).prefix(choices.spare)
        )
        removed = failing
        var spare: Int = choices.spare - failing.count
        var old: [String: [ContainerID]] = [:]
        for (slot, node) in choices.old where !failing.contains(slot) { old[node, default: []].append(slot) }
        var lacking: [String: Int] = Dictionary(choices.targets.map { ($0, 1) }, uniquingKeysWith: +)

        for node in choices.targets where added.count + replaced.count < Self.size(for: service) {
            if added.count < choices.freeIDs.count, room.take(for: service, on: node) {
                added.append((choices.freeIDs[added.count], node))
            } else if spare > 0, let slot = old[node]?.first {
                old[node]?.removeFirst()
                replaced.append(slot)
                lacking[node, default: 0] -= 1
                spare -= 1
            }
        }
        guard !added.isEmpty || replaced.count > 1 else { return nil }

        // Take from the nodes that serve with more replicas than they will have in the end.
        for _ in 0..<spare {
            let excess: [(count: Int, node: String)] = old.filter { !$0.value.isEmpty }.map {
                ($0.value.count - (lacking[$0.key] ?? 0), $0.key)
            }
            guard let node = excess.max(by: { $0 < $1 })?.node, let slot = old[node]?.removeFirst() else { break }
            removed.append(slot)
        }
    }
}
