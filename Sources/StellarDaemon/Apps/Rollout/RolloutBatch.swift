import StellarCore

/// What one turn of a rollout does to the replicas of a service.
///
/// With `start_first` there are as many more replicas as may change at a time: they come first, then the old ones are replaced
/// where they are, and the last of them go. So three replicas take as long as three starts, and at least three work all the time:
///
///     0 old   0 old   0 old   0 old   –
///     1 old   1 old   1 old   1 new   1 new
///     2 old   2 old   2 new   2 new   2 new
///             3 new   3 new   3 new   3 new
struct RolloutBatch: Sendable, Hashable {
    /// The replicas of a service, all of them.
    struct Replicas: Sendable, Hashable {
        /// They have the new form.
        var new: [ContainerID] = []
        /// Those to be replaced first come first.
        var old: [ContainerID] = []
        /// Old ones whose nodes cannot be reached.
        var unavailable: [ContainerID] = []
        /// Whether some of ``unavailable`` would change at once: their nodes respond, and only take no further replicas.
        var hasNodeInTrouble = false
        /// Those of ``new`` whose nodes cannot be reached any more, and that other nodes can run instead.
        var lost: [ContainerID] = []
    }

    /// Old replicas that give way to new ones with the same number.
    private(set) var replaced: [ContainerID] = []
    private(set) var removed: [ContainerID] = []
    /// How many replicas come with a number of their own.
    private(set) var added = 0

    var startsNothing: Bool { replaced.isEmpty && added == 0 }

    init(_ service: Service, _ replicas: Replicas, startsFirst: Bool) {
        let (old, unavailable) = (replicas.old, replicas.unavailable)
        // No replica that works gives way to one that nobody reaches: another new one starts instead.
        let givenUp = old.isEmpty ? [] : replicas.lost
        var replicas = replicas
        replicas.new.removeAll(where: givenUp.contains)
        let most = service.update.maxParallel
        let surplus = replicas.new.count + old.count + unavailable.count - service.replicas
        if old.isEmpty, replicas.new.isEmpty, startsFirst, service.replicas > 0 {
            // Without a replica that the gate sees, any form would pass.
            added = min(most, service.replicas)
        } else if old.isEmpty {
            // They get the new form as soon as their nodes are back.
            let changing = replicas.hasNodeInTrouble ? unavailable.prefix(most) : unavailable[...]
            replaced = Array(changing.prefix(max(0, service.replicas - replicas.new.count)))
            removed = Array(changing.dropFirst(replaced.count))
        } else if startsFirst {
            let room = min(most, old.count)
            if surplus < room {
                // The first ones may not work: more replicas than before come after them.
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

    /// After the last turn there are as many replicas as there should be.
    private mutating func complete(_ service: Service, _ replicas: Replicas) {
        let count = replicas.new.count + replaced.count + added
        added += max(0, service.replicas - count)
        removed += replicas.new.suffix(max(0, count - service.replicas))
    }
}
