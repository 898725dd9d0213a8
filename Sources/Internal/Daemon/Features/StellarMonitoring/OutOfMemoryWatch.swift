import StellarAgent
import StellarCore
import StellarPlanning
import StellarRuntime
import StellarState
import StellarSystem

/// Reports the processes in this node's containers that the kernel kills for lack of memory.
///
/// It reads the kernel's counters. containerd's OOM events are lost while the daemon is down, and with cgroup v1 every
/// container gets one when the shared limit is reached.
package actor OutOfMemoryWatch {
    private let agent: Reconciler
    /// containerd's namespace.
    private let namespace: String
    private let clock: HostClock
    /// By `app.service`.
    private var services: [String: OutOfMemoryKills]

    init(agent: Reconciler, namespace: String, clock: HostClock) {
        self.agent = agent
        self.namespace = namespace
        self.clock = clock
        let stored = agent.store.get(agent.node.id, from: Tables.outOfMemoryKills)
        services = stored ?? [:]
    }

    /// Counts a container's new kills. Call it when the container exits, before its cgroup is removed.
    package func check(_ container: String) {
        guard let id = ContainerID(container), let reading = read(container) else { return }
        let service = "\(id.app).\(id.service)"
        let now = clock.unixSeconds
        let count = services[service, default: OutOfMemoryKills()].add(reading, of: container, now: now)
        guard count > 0 else { return }
        let victims = count == 1 ? "a process" : "\(count) processes"
        agent.events.add(
            .outOfMemory,
            of: id.isTemporary ? service : container,
            "ran out of memory: the kernel killed \(victims)"
        )
        if !ContainerCgroup(namespace: namespace, id: container).hasReachedMemoryLimit { killOverlookedContainer() }
    }

    /// If a service holds most of the shared memory limit in a form that the kernel overlooks, kills its largest container.
    /// Otherwise the kernel would keep killing the other containers.
    private func killOverlookedContainer() {
        let limits = SharedLimits()
        let containers = limits.containers(in: namespace).compactMap { ContainerID($0) }
        for (name, ids) in Dictionary(grouping: containers, by: { "\($0.app).\($0.service)" }) {
            let sizes = ids.map { ContainerCgroup(namespace: namespace, id: $0.description).overlookedMemory() }
            guard let (id, held) = zip(ids, sizes).max(by: { $0.1 < $1.1 }) else { continue }
            let service = agent.cache.current.apps[id.app]?.app.service(named: id.service)
            let score: Int = service?.resources.outOfMemoryScore ?? 0
            let reserved: UInt64 = min(service?.reservations.memory ?? 0, limits.memory) * UInt64(ids.count)
            guard score >= 0, limits.isExcessive(sizes.reduce(0, +), reserved: reserved) else { continue }
            agent.runner.processes.kill(id)
            agent.events.add(
                .outOfMemory,
                of: id.isTemporary ? name : id.description,
                "was killed: the node ran out of memory, and it held \(HumanSize.format(held)) in tmpfs files or many "
                    + "processes; if it needs that much, reserve it"
            )
        }
    }

    /// Checks the replicas, and publishes the kills of all services that still exist.
    func update(replicas: [ContainerID]) async throws {
        for id in replicas { check("\(id)") }
        let apps = agent.cache.current.apps
        for (name, var kills) in services {
            let parts = name.split(separator: ".").map { String($0) }
            let exists = parts.count == 2 && apps[parts[0]]?.app.service(named: parts[1]) != nil
            kills.counted = kills.counted.filter { read($0.key) != nil }
            services[name] = exists || !kills.counted.isEmpty ? kills : nil
        }
        try await agent.store.update(agent.node.id, in: Tables.outOfMemoryKills, to: services.isEmpty ? nil : services)
    }

    /// Returns nil if the container has no cgroup, or no kills.
    private func read(_ container: String) -> OutOfMemoryKills.Reading? {
        let cgroup = ContainerCgroup(namespace: namespace, id: container)
        guard let kills = cgroup.outOfMemoryKills(), kills > 0, let inode = cgroup.inode else { return nil }
        return OutOfMemoryKills.Reading(cgroup: inode, kills: UInt32(clamping: kills))
    }
}
