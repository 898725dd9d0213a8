/// Places the replicas of one service one after the other.
struct ServicePlacement {
    let service: Service
    private let spec: App
    private var app: String { spec.name }
    /// The services that must share a node with this one; see ``App/servicesSharingNode(with:)``.
    let tied: [Service]
    /// The node of all replicas of ``tied``, once it is known.
    private var tiedNode: String?
    private let input: PlacementInput
    private let limits: [HostPathLimit]
    /// The nodes that satisfy the service's `node`, its placement preference, ``limits`` and the app's group.
    private let allowed: [Node]
    /// The allowed nodes whose platform the image supports.
    let candidates: [Node]
    /// The nodes, available or not, that would be allowed if the app had no group.
    let permittedNodes: [Node]
    /// Whether all replicas run on one node, which should be the node of the app's other such services.
    let isOnOneNode: Bool
    var affinity: AppAffinity?
    /// The IDs of the nodes that may keep their existing replicas.
    private let keeping: Set<String>
    /// The number of this service's replicas on each node.
    private var replicas: [String: Int] = [:]
    /// For each spread label, the number of this service's replicas per label value.
    private var domains: [[String: Int]]
    /// The load from all apps on each node.
    private(set) var load: [String: NodeLoad]

    /// - Parameter ties: The app's `servicesSharingNodes`.
    init(_ service: Service, of app: App, ties: [String: [Service]], input: PlacementInput, load: [String: NodeLoad]) {
        self.service = service
        spec = app
        // A rollout may have narrowed the placement preference of `service`.
        let declared = app.service(named: service.name) ?? service
        let tied: [Service] = ties[service.name] ?? app.servicesSharingNode(with: declared)
        let limits = (tied.isEmpty ? [declared] : tied).flatMap {
            input.hostPathLimits(of: $0, isOnOneNode: !tied.isEmpty) + input.deviceLimits(of: $0)
        }
        self.tied = tied
        self.limits = limits
        let services = [service] + tied
        func permitted(_ nodes: [Node]) -> [Node] {
            services.reduce(nodes) { Placement.candidates(for: $1, among: $0) }
                .filter { node in limits.allSatisfy { $0.nodes.contains(node.id) } }
        }
        self.input = input
        self.load = load
        let isOnOneNode = !service.isGlobal && (service.replicas == 1 || !tied.isEmpty)
        self.isOnOneNode = isOnOneNode
        let (available, unavailable) = (permitted(input.nodes), permitted(input.unavailable))
        permittedNodes = available + unavailable
        var inGroup = input.nodesInGroup(for: services, among: available + unavailable, hasLimits: !limits.isEmpty)
        // The group limits only new replicas, unless the service is global or has just lost its own constraints.
        let wasConstrained = input.before?.service(named: service.name)?.staysInGroup == false
        let mayStayOutside = !service.isGlobal && (!wasConstrained || services.contains(where: \.hasDataOnNodes))
        if isOnOneNode, mayStayOutside { inGroup.formUnion(input.occupied[service.name] ?? []) }
        allowed = available.filter { inGroup.contains($0.id) }
        candidates = allowed.filter { input.canRun(imagesOf: services, on: $0) }
        let usable = available.filter { input.canRun(imagesOf: services, on: $0) } + unavailable
        keeping = Set(usable.map(\.id).filter { mayStayOutside || inGroup.contains($0) })
        domains = (service.placementPreference?.spread ?? []).map { _ in [:] }
    }

    /// Chooses the node for a service with ``tied`` services: the node of their volumes, or else that of their replicas.
    mutating func joinTiedServices(placed: Assignment, previous: Assignment) {
        guard !tied.isEmpty else { return }
        let names = tied.map(\.name)
        let volume: VolumeID? = input.homes.keys.filter { id in id.app == app && tied.contains { $0.uses(id) } }.min()
        tiedNode =
            volume.flatMap { input.homes[$0] }
            ?? (placed.entries + previous.entries).first {
                names.contains($0.slot.service) && keeping.contains($0.node)
            }?.node
    }

    mutating func place(
        _ slots: [ContainerID],
        keeping previous: Assignment
    ) -> Result<[(ContainerID, String)], PlacementError> {
        var chosen: [ContainerID: String] = [:]
        for slot in slots {
            let home = tiedNode ?? service.volumeIDs(of: slot).lazy.compactMap { [input] in input.homes[$0] }.first
            if let home, limits.contains(where: { !$0.nodes.contains(home) }) {
                let volumes = spec.volumes(tiedTo: slot, among: input.homes.filter { $0.value == home }.keys)
                let causes =
                    ties + volumes.sorted().map { "volume \($0) is on \(home) (see: \(Remedy("volumes", "move")))" }
                return .failure(PlacementError(app: app, service: service, limits: limits, causes: causes))
            }
            if let home, isNewlyExcluded(home) {
                return .failure(PlacementError(slot: slot, service: service, home: home, allowed: keeping))
            }
            guard let node = home ?? previous[slot].flatMap({ keeping.contains($0) ? $0 : nil }) else { continue }
            if hasGrown || service.networkMode == .host || takenPort(on: node) != nil,
                let place = (input.nodes + input.unavailable).first(where: { $0.id == node }), !hasRoom(place)
            {
                guard service.volumes.isEmpty, service.pinningPaths.isEmpty else {
                    return .failure(
                        noRoom(slot, on: [place])
                    )
                }
                continue
            }
            chosen[slot] = node
            take(node)
        }
        guard !candidates.isEmpty || chosen.count == slots.count else { return .failure(error(nil)) }
        if chosen.isEmpty, input.load == nil, isPlain, !isOnOneNode {
            for (slot, node) in zip(slots, Placement.schedule(service, on: candidates)) { chosen[slot] = node.id }
        }
        for slot in slots where chosen[slot] == nil {
            guard let node = best() else { return .failure(error(slot)) }
            chosen[slot] = node.id
            if !tied.isEmpty { tiedNode = node.id }
            take(node.id)
        }
        return .success(slots.compactMap { slot in chosen[slot].map { (slot, $0) } })
    }

    /// The nodes that have the service's volumes, or else those that keep its current replicas.
    var currentNodes: Set<String> {
        let homes = service.volumes.isEmpty ? [:] : input.homes.filter { service.uses($0.key) && $0.key.app == app }
        let occupied = keeping.intersection(input.occupied[service.name] ?? [])
        return occupied.intersection(homes.values).nonEmpty ?? Set(homes.values).nonEmpty ?? occupied
    }

    /// Whether a replica fits on a node that has the given load.
    func fits(on node: Node, with load: NodeLoad) -> Bool {
        takenPort(on: node.id) == nil && load.hasMemory(for: service, on: node.capacity)
            && !load.lacksCPU(for: service, on: node.capacity)
    }

    /// The numbers of the replicas that have volumes of their own, in order. A stopped service gets these replicas back.
    var replicasWithVolumes: [Int] { numbers(withVolumesOn: nil) }

    /// - Parameter node: nil for any node.
    private func numbers(withVolumesOn node: String?) -> [Int] {
        let numbers = input.homes.compactMap { volume, home -> Int? in
            guard let replica = volume.replica, replica.service == service.name, node ?? home == home,
                service.volumes.contains(where: { $0.id(for: replica) == volume })
            else { return nil }
            return replica.replica
        }
        return Set(numbers).sorted()
    }

    /// Whether the app file no longer allows the node that has a replica's volumes.
    ///
    /// If an operator has moved the volumes to a node that the file did not allow in the first place, the replica follows them.
    private func isNewlyExcluded(_ home: String) -> Bool {
        guard !keeping.contains(home), (input.nodes + input.unavailable).contains(where: { $0.id == home }) else {
            return false
        }
        return ([service] + tied).contains { service in
            let before = input.before?.service(named: service.name)
            return service.node != before?.node || service.placementPreference != before?.placementPreference
        }
    }

    /// Places one replica of a global service on each eligible node. Existing replicas keep their numbers.
    ///
    /// - Parameter present: The existing replicas.
    mutating func placeOnAll(
        _ present: [ContainerID],
        keeping previous: Assignment
    ) -> Result<[(ContainerID, String)], PlacementError> {
        var chosen: [String: ContainerID] = [:]
        for slot in present {
            guard let node = previous[slot], keeping.contains(node), chosen[node] == nil else { continue }
            chosen[node] = slot
            take(node)
        }
        var (next, taken) = (0, Set(present.map(\.replica)))
        // Reserve the numbers of replicas with volumes, so that each node gets its own back even if it is unavailable
        // now.
        let reserved = Set(replicasWithVolumes)
        for node in candidates.sorted(by: { $0.id < $1.id }) where chosen[node.id] == nil {
            if input.isAutomatic, !hasRoom(node) { continue }
            var slot = ContainerID(app: app, service: service.name, replica: 0)
            if let number = numbers(withVolumesOn: node.id).first(where: { !taken.contains($0) }) {
                slot.replica = number
                taken.insert(number)
            } else {
                while taken.contains(next) || reserved.contains(next) { next += 1 }
                slot.replica = next
                taken.insert(next)
            }
            guard hasRoom(node) else { return .failure(noRoom(slot, on: [node])) }
            chosen[node.id] = slot
            take(node.id)
        }
        guard !chosen.isEmpty else { return .failure(error(nil)) }
        return .success(chosen.map { ($0.value, $0.key) }.sorted { $0.0 < $1.0 })
    }

    /// Whether the memory reservation is higher than in the previous version.
    private var hasGrown: Bool {
        guard let before = input.before?.service(named: service.name) else { return false }
        return service.reservations.memory ?? 0 > before.reservations.memory ?? 0
    }

    /// Whether the service has no spread, per-node limit or reservations, so that round-robin placement is enough.
    private var isPlain: Bool {
        let preference = service.placementPreference ?? PlacementPreference()
        return preference.spread.isEmpty && service.maxReplicasPerNode == nil && service.reservations.memory == nil
            && service.reservations.cpuMillis == nil
    }

    /// Counts one more replica on the node.
    private mutating func take(_ node: String) {
        replicas[node, default: 0] += 1
        load[node, default: NodeLoad()].add(service)
        for (index, value) in values(of: node).enumerated() { domains[index][value, default: 0] += 1 }
    }

    /// Returns the node's value for each spread label.
    private func values(of id: String) -> [String] {
        let node = (input.nodes + input.unavailable).first { $0.id == id }
        return (service.placementPreference?.spread ?? []).map { node?.labels[$0] ?? "" }
    }

    private func best() -> Node? {
        candidates.enumerated().filter { hasRoom($0.element) && tiedNode ?? $0.element.id == $0.element.id }.min {
            left,
            right in
            rank(left.element, left.offset).lexicographicallyPrecedes(rank(right.element, right.offset))
        }?.element
    }

    /// Returns another app's port on the node that conflicts with one of the service's host-mode ports.
    private func takenPort(on node: String) -> PlacementInput.TakenPort? {
        guard !service.ports.isEmpty, let taken = input.takenPorts[node] else { return nil }
        let own = service.ports.filter { service.mode(of: $0) == .host }
        return taken.first { other in own.contains { $0.mayOverlap(other.port) } }
    }

    private func hasRoom(_ node: Node) -> Bool {
        let most = service.maxReplicasPerNode ?? .max
        return replicas[node.id, default: 0] < most && takenPort(on: node.id) == nil
            && load[node.id, default: NodeLoad()].hasMemory(for: service, on: node.capacity)
    }

    /// The number of host paths that a node would have to create. An empty directory may be a disk that was prepared for it.
    func missingPaths(on node: Node) -> Int {
        let paths = input.hostPaths.contents[node.id]
        return ([service] + tied).flatMap(\.dataMounts).count { paths?[$0.normalSource] == nil }
    }

    /// The rank of a node; lower is better.
    private func rank(_ node: Node, _ place: Int) -> [Int] {
        let assigned = load[node.id, default: NodeLoad()]
        // The extra replica of an update starts beside the one that it replaces.
        var rank = [isOnOneNode && replicas[node.id] != nil ? 0 : 1]
        rank.append(service.staysInGroup && node.group != input.group ?? NodeGroups.main ? 1 : 0)
        rank.append(input.fullDisks.contains(node.id) ? 1 : 0)
        rank.append(assigned.lacksCPU(for: service, on: node.capacity) ? 1 : 0)
        if let affinity {
            rank.append(missingPaths(on: node))
            rank += affinity.rank(of: node.id, for: service.name)
            rank.append(node.group == input.group ? 0 : 1)
        }
        for (index, value) in values(of: node.id).enumerated() { rank.append(domains[index][value, default: 0]) }
        rank.append(replicas[node.id, default: 0])
        rank.append(missingPaths(on: node))
        rank.append(input.load == nil ? 0 : assigned.replicas)
        rank.append(place)
        return rank
    }

    /// Names the other ``tied`` services, for an error message.
    private var ties: [String] {
        let partners = tied.map(\.name).filter { $0 != service.name }.joined(separator: ", ")
        return partners.isEmpty ? [] : ["it must share a node with \(partners)"]
    }

    /// - Parameter slot: The first replica that does not fit, or `nil` if no node is eligible.
    private func error(_ slot: ContainerID?) -> PlacementError {
        guard let slot else {
            var remaining = allowed
            for member in [service] + tied where !remaining.isEmpty {
                let eligible = remaining
                remaining.removeAll { !input.canRun(imagesOf: [member], on: $0) }
                guard remaining.isEmpty, let platforms = input.platforms[member.image] else { continue }
                return PlacementError(app: app, service: member, platforms: platforms, nodes: eligible)
            }
            if let group = input.group, allowed.isEmpty, input.nodes.contains(where: permittedNodes.contains) {
                let reasons = input.unavailable.filter { $0.group == group }.compactMap { input.reasons[$0.id] }
                return PlacementError(app: app, service: service, group: group, limits: limits, reasons: reasons)
            }
            let reasonsOfPaths = keeping.sorted().compactMap { input.reasons[$0] }
            if !limits.isEmpty, service.node == nil || keeping.isEmpty {
                return PlacementError(
                    app: app,
                    service: service,
                    limits: limits,
                    causes: keeping.isEmpty ? ties : reasonsOfPaths
                )
            }
            let missing = Placement.candidates(for: service, among: input.unavailable)
            let reasons = missing.compactMap { input.reasons[$0.id] }
            return PlacementError(app: app, service: service, nodes: input.nodes, reasons: reasons)
        }
        return noRoom(slot, on: candidates)
    }

    private func noRoom(_ slot: ContainerID, on nodes: [Node]) -> PlacementError {
        var ports: [String: PlacementInput.TakenPort] = [:]
        for node in nodes { ports[node.id] = takenPort(on: node.id) }
        return PlacementError(
            slot: slot,
            service: service,
            nodes: nodes,
            load: load,
            replicas: replicas,
            ports: ports
        )
    }
}
