import StellarCore

/// The room that the nodes have for the extra replicas of grown batches.
///
/// The replicas that a batch removes still count, because they drain while the new ones start.
struct BatchRoom {
    /// The memory of a container's shim and log writer, which its cgroup does not include.
    private static let overhead: UInt64 = 8 << 20

    private let evidence: BatchEvidence
    private let nodes: [String: Node]
    private var load: [String: NodeLoad]
    /// By node: the measured memory that extra replicas may still take.
    private var memory: [String: UInt64]
    /// By service: the most memory that one of its replicas uses.
    private var usage: [String: UInt64] = [:]
    /// The number of replicas, by service and node.
    private var counts: [String: [String: Int]] = [:]

    init(for desired: DesiredApp, _ input: PlacementInput, _ evidence: BatchEvidence) {
        self.evidence = evidence
        nodes = Dictionary(input.nodes.filter { !input.fullDisks.contains($0.id) }.map { ($0.id, $0) }) { first, _ in
            first
        }
        load = input.load ?? [:]
        // The other half is for a start that needs more than a running replica does, and for the node's other apps.
        memory = evidence.memory.mapValues { $0.available / 2 }
        for node in evidence.memory.values {
            for (id, used) in node.replicas { usage[id.service] = max(usage[id.service] ?? 0, used) }
        }
        let app: App = desired.app
        for replica in desired.replicas {
            guard let node = replica.node else { continue }
            // An old replica may yet be replaced in place, by one that reserves more.
            let new: Service = app.service(named: replica.id.service) ?? replica.declared
            let isLarger: Bool = (new.reservations.memory ?? 0) > (replica.declared.reservations.memory ?? 0)
            count(isLarger ? new : replica.declared, on: node)
        }
        // A service that has yet to start its own extra replicas would have to stop first if it found no room for them.
        for service in app.services
        where desired.rollout?.stages[service.name] != nil || desired.rollout?.isChanging(service.name) == true {
            let most: Int = service.replicas + min(service.update.maxParallel, service.replicas)
            for _ in 0..<max(0, most - desired.placedReplicas(of: service.name).count) {
                for node in input.nodes { load[node.id, default: NodeLoad()].add(service) }
            }
        }
    }

    /// Takes the room for one more replica on a node. Returns false if there is none.
    mutating func take(for service: Service, on id: String) -> Bool {
        guard let node = nodes[id], let free = memory[id], let used = usage[service.name] else { return false }
        let assigned: NodeLoad = load[id] ?? NodeLoad()
        let needed: UInt64 = max(used, service.reservations.memory ?? 0)
        let limit: Int = service.placementPreference?.maxReplicasPerNode ?? .max
        guard free >= Self.overhead, needed <= free - Self.overhead, counts[service.name]?[id] ?? 0 < limit,
            assigned.replicas < evidence.addresses[id] ?? .max, assigned.hasMemory(for: service, on: node.capacity),
            !assigned.lacksCPU(for: service, on: node.capacity)
        else { return false }
        memory[id] = free - Self.overhead - needed
        count(service, on: id)
        return true
    }

    private mutating func count(_ service: Service, on node: String) {
        load[node, default: NodeLoad()].add(service)
        counts[service.name, default: [:]][node, default: 0] += 1
    }
}
