import StellarCore

/// The changes that one batch of a rolling update makes to a service's replicas.
///
/// With `start_first`, up to `max_parallel` extra replicas start first. Then the old replicas are replaced in place, and the last
/// ones are removed. Three replicas thus take three starts, and at least three are serving at all times:
///
///     0 old   0 old   0 old   0 old   –
///     1 old   1 old   1 old   1 new   1 new
///     2 old   2 old   2 new   2 new   2 new
///             3 new   3 new   3 new   3 new
///
/// A ``GrownBatch`` takes its place if the service does not state `max_parallel`, and the nodes have room.
struct RolloutBatch: Sendable, Hashable {
    /// All replicas of a service, by state.
    struct Replicas: Sendable, Hashable {
        /// Replicas that already have the new revision.
        var new: [ContainerID] = []
        /// Replicas that still have an old revision, in the order in which to replace them.
        var old: [ContainerID] = []
        /// Replicas that still have an old revision and are on nodes that cannot take containers.
        var unavailable: [ContainerID] = []
        /// Whether a node that cannot take containers still responds. Such a node applies updates at once, so the replicas
        /// in ``unavailable`` must be updated in batches too.
        var hasNodeInTrouble = false
        /// Updated replicas whose nodes have become unreachable, and that other nodes could run.
        var lost: [ContainerID] = []

        var count: Int { new.count + old.count + unavailable.count }
    }

    /// Old replicas that are replaced in place, keeping their numbers.
    private(set) var replaced: [ContainerID] = []
    private(set) var removed: [ContainerID] = []
    /// The number of replicas with the new revision to start in addition to the existing ones.
    private(set) var added = 0

    var startsNothing: Bool { replaced.isEmpty && added == 0 }

    init(_ service: Service, _ replicas: Replicas, startsFirst: Bool) {
        let (old, unavailable) = (replicas.old, replicas.unavailable)
        // An updated replica on an unreachable node serves nothing. While old replicas are still serving, replace that updated
        // replica instead of stopping one of the old ones.
        let givenUp = old.isEmpty ? [] : replicas.lost
        var replicas = replicas
        replicas.new.removeAll(where: givenUp.contains)
        let most = service.update.maxParallel
        let surplus = replicas.count - service.replicas
        if old.isEmpty, replicas.new.isEmpty, startsFirst, service.replicas > 0 {
            // All old replicas are on unavailable nodes. Start new replicas elsewhere, so that the rollout cannot succeed
            // without running the new revision.
            added = min(most, service.replicas)
        } else if old.isEmpty {
            // The only old replicas left are on unavailable nodes. Update their desired state now; each node applies it on
            // recovery.
            let changing = replicas.hasNodeInTrouble ? unavailable.prefix(most) : unavailable[...]
            replaced = Array(changing.prefix(max(0, service.replicas - replicas.new.count)))
            removed = Array(changing.dropFirst(replaced.count))
        } else if startsFirst {
            let room = min(most, old.count)
            if surplus < room {
                // Start extra replicas before stopping old ones. Limit the first batch to `max_parallel` even when scaling
                // up, because the new revision is untested.
                added = replicas.new.isEmpty ? min(most, room - surplus) : room - surplus
            } else if old.count <= surplus {
                removed = old
            } else {
                replaced = Array(old.prefix(min(most, old.count - surplus)))
            }
        } else {
            removed = Array(old.suffix(max(0, min(surplus, old.count))))
            replaced = Array(old.dropLast(removed.count).prefix(most))
        }
        let isLast = old.count + unavailable.count == replaced.count + removed.count
        if isLast { complete(service, replicas) }
        removed += givenUp
    }

    /// Adds or removes replicas in the last batch, so that the rollout ends with the service's configured replica count.
    private mutating func complete(_ service: Service, _ replicas: Replicas) {
        let count = replicas.new.count + replaced.count + added
        added += max(0, service.replicas - count)
        removed += replicas.new.suffix(max(0, count - service.replicas))
    }
}
