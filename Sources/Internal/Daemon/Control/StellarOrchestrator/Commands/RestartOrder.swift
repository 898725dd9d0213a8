import StellarCore

/// Decides which replicas of a restart may go next.
///
/// A service waits for its own dependencies, and for no other service. It keeps running meanwhile, so that its dependencies
/// are up while it stops and reconnects, and so that it still runs if one of them fails to start.
struct RestartOrder {
    /// Services with the same relations. They restart together, which saves calls to the nodes.
    private struct Group {
        var services: Set<String>
        var dependencies: Set<String>
        /// The batches that have not begun.
        var batches: [[ContainerID]]
        var isBusy: Bool = false
    }

    private struct Relations: Hashable {
        var dependencies: Set<String>
        var dependents: Set<String>
    }

    private var groups: [Group]

    init(_ replicas: [ContainerID], of app: App) {
        let names: Set<String> = Set(replicas.map(\.service))
        let needs: [String: Set<String>] = names.reduce(into: [:]) { $0[$1] = app.dependencies(of: $1) }
        let relations: [String: Relations] = needs.reduce(into: [:]) { found, entry in
            let dependents: Set<String> = names.filter { needs[$0]?.contains(entry.key) == true }
            // An app that mixes two releases can have a cycle, whose services must not wait for each other.
            let dependencies: Set<String> = entry.value.intersection(names).subtracting(dependents)
            found[entry.key] = Relations(dependencies: dependencies, dependents: dependents)
        }
        let members: [Relations?: [ContainerID]] = Dictionary(grouping: replicas.sorted()) { relations[$0.service] }
        groups = members.sorted { $0.value[0] < $1.value[0] }.map { member in
            Group(
                services: Set(member.value.map(\.service)),
                dependencies: member.key?.dependencies ?? [],
                batches: Self.batches(of: member.value).map { $0.sorted() }
            )
        }
    }

    /// The replicas whose batch has not begun.
    var remaining: [ContainerID] { groups.flatMap { $0.batches.joined() } }

    /// Returns the batches that may begin now. Call ``finish(_:)`` for each.
    mutating func beginBatches() -> [[ContainerID]] {
        let unfinished: Set<String> = Set(groups.filter { $0.isBusy || !$0.batches.isEmpty }.flatMap(\.services))
        var begun: [[ContainerID]] = []
        for (index, group) in groups.enumerated()
        where !group.isBusy && !group.batches.isEmpty && group.dependencies.isDisjoint(with: unfinished) {
            groups[index].isBusy = true
            begun.append(groups[index].batches.removeFirst())
        }
        return begun
    }

    mutating func finish(_ batch: [ContainerID]) {
        guard let index = groups.firstIndex(where: { $0.services.contains(batch[0].service) }) else { return }
        groups[index].isBusy = false
    }

    /// Splits replicas into batches for a rolling restart. A batch has at most half of each service's replicas (but at least
    /// one), so there are at most three batches.
    private static func batches(of ids: [ContainerID]) -> [Set<ContainerID>] {
        var batches: [Set<ContainerID>] = []
        for replicas in Dictionary(grouping: ids, by: \.service).values {
            let size = max(1, replicas.count / 2)
            for (position, id) in replicas.sorted().enumerated() {
                if position / size == batches.count { batches.append([]) }
                batches[position / size].insert(id)
            }
        }
        return batches
    }
}
