package import Logging
package import StellarCore
import StellarNet
import StellarPlanning
import StellarRPC
package import StellarState
import StellarStore
package import StellarSystem
import Synchronization

/// Keeps the ``ServiceDirectory`` up to date with the replicas of other nodes.
///
/// Gossip reports a node as dead whether it lost power or only its daemon stopped, so this type probes the machine:
/// - If the machine does not respond, its replicas are removed and connections to them are rejected.
/// - If it responds, its replicas stay for a grace period. After that their status is too old to trust, and a replica stays
///   only while its service has no replica on a working node and it still accepts connections.
///
/// A node that is up may be unable to report or remove its replicas. Each of those stays while it passes the same test, or its
/// service has no replica on a working node.
package struct RemoteNames: Sendable {
    /// The grace period for a crashed daemon whose machine still responds. A supervisor restarts it within seconds.
    static let crashGrace = Duration.seconds(10)
    /// How often to probe the machines of nodes that are down.
    static let probePeriod = Duration.seconds(1)
    /// How often a metered node probes a machine that did not respond. Gossip reports at once if its daemon is back.
    static let meteredProbePeriod = Duration.seconds(600)
    /// How often to refresh while all nodes are up, which restores replicas whose shutdown was never confirmed.
    package static let period = Duration.seconds(5)

    package var store: any StoreBackend
    package var directory: ServiceDirectory
    package var gossip: any GossipBackend
    package var cache: LiveAppCache
    /// Receives the subnets of all nodes whose machines do not respond.
    package var setUnreachable: @Sendable ([IPv4Subnet]) async -> Void
    /// Tries to connect to `host:port`, given the expected round trip.
    package var probe: @Sendable (String, Duration) async -> HostPresence

    /// The machines that did not respond to their last probe.
    private let silentNodes = SilentNodes()

    private final class SilentNodes: Sendable {
        let names = Mutex<Set<String>>([])
    }

    package init(
        store: any StoreBackend,
        directory: ServiceDirectory,
        gossip: any GossipBackend,
        cache: LiveAppCache,
        setUnreachable: @escaping @Sendable ([IPv4Subnet]) async -> Void,
        probe: @escaping @Sendable (String, Duration) async -> HostPresence
    ) {
        self.store = store
        self.directory = directory
        self.gossip = gossip
        self.cache = cache
        self.setUnreachable = setUnreachable
        self.probe = probe
    }

    package func run(clock: HostClock, logger: Logger) async {
        let news = store.received.changes(in: Tables.replicas)
        directory.reloadAll()
        await withDiscardingTaskGroup { group in
            group.addTask {
                for await change in news {
                    switch change {
                    case .entries(let entries):
                        for key in entries.compactMap(Tables.replicas.key) {
                            directory.reload(key.child, on: key.parent)
                        }
                    case .everything: directory.reloadAll()
                    }
                }
            }
            group.addTask {
                while (try? await clock.sleep(for: Self.meteredProbePeriod)) != nil {
                    silentNodes.names.withLock { $0 = [] }
                }
            }
            group.addTask {
                let controller = Controller(
                    failure: "cannot probe other nodes",
                    interval: Self.period,
                    clock: clock,
                    logger: logger
                )
                await controller.run(on: [gossip.changes()]) {
                    if await refresh() { controller.wake(after: Self.probePeriod) }
                    directory.restoreUnreported(now: clock.now)
                }
            }
        }
        // Nothing would lift the rejection if a node came back while this daemon is stopped.
        await setUnreachable([])
    }

    /// - Returns: Whether any node is down.
    @discardableResult
    package func refresh() async -> Bool {
        let members = await gossip.members()
        for member in members { directory.setDistance(member.distance, of: member.name) }
        let down = Self.downMembers(among: members)
        let claims = down.isEmpty ? [] : SubnetTable(store.subnetClaims).standing
        let skipped = members.contains { $0.isSelf && $0.isMetered } ? silentNodes.names.withLock { $0 } : []
        let silent = await Self.select(from: down) { member in
            if skipped.contains(member.name) { return true }
            return await !responds(member, gateway: claims.first { $0.node == member.name }?.subnet.gateway)
        }
        // A node may have come back during the probes.
        let stillDown = down.isEmpty ? [] : Self.downMembers(among: await gossip.members())
        let unreachable = Set(silent.map(\.name)).intersection(stillDown.map(\.name))
        let unavailable = Self.unavailable(stillDown).union(unreachable)
        let candidates = directory.lastReplicas(on: unavailable).filter { !unreachable.contains($0.node) }
        let kept = await Self.select(from: candidates) { location in
            let member = stillDown.first { $0.name == location.node }
            return await canServe(location, delay: member?.distance.delay ?? .zero)
        }
        let outdated = await outdatedReplicas(among: members, unavailable: unavailable)
        // Cancelled probes look like a node that does not respond.
        guard !Task.isCancelled else { return false }
        silentNodes.names.withLock { $0 = unreachable }
        directory.setUnavailable(unavailable, keeping: Set(kept), excluding: Set(outdated))
        await setUnreachable(claims.filter { unreachable.contains($0.node) }.map(\.subnet))
        return !down.isEmpty
    }

    /// The replicas on faulty nodes, including this one, that have exited or been removed since their last status.
    private func outdatedReplicas(
        among members: [ClusterMember],
        unavailable: Set<String>
    ) async -> [ServiceDirectory.Location] {
        let faulty = members.filter { member in
            let announced = NodeAnnouncement(metadata: member.metadata)
            return (announced.isUnfit || announced.statusFault != nil) && !unavailable.contains(member.name)
        }.map(\.name)
        guard !faulty.isEmpty else { return [] }
        let last = Set(directory.lastReplicas(on: unavailable.union(faulty)))
        let candidates = faulty.flatMap(directory.reportedReplicas).filter { !last.contains($0) }
        return await Self.select(from: candidates) { location in
            await !canServe(location, delay: members.first { $0.name == location.node }?.distance.delay ?? .zero)
        }
    }

    private static func downMembers(among members: [ClusterMember]) -> [ClusterMember] {
        members.filter { !$0.isSelf && ($0.state == .dead || $0.state == .left) }
    }

    /// Whether the node's machine is up. Its gateway still responds if a firewall only blocks traffic between the daemons.
    private func responds(_ member: ClusterMember, gateway: IPv4Address?) async -> Bool {
        var addresses = [member.address]
        if let gateway, let port = HostPort(member.address)?.port { addresses.append("\(gateway):\(port)") }
        return await !Self.select(from: addresses) { await probe($0, member.distance.delay) != .noResponse }.isEmpty
    }

    /// Whether the replica should still run on its node and accepts connections. One without a TCP port cannot be tested.
    private func canServe(_ location: ServiceDirectory.Location, delay: Duration) async -> Bool {
        let slots = cache.received.apps[location.id.app]?.slots(on: location.node) ?? []
        guard let service = slots.first(where: { $0.id == location.id })?.service,
            let replica = directory.replica(location.id, on: location.node)
        else { return false }
        let endpoints = replica.endpoints.filter { $0.protocol != Endpoint.Kind.udp.rawValue }.map(\.port)
        let ports = Set(endpoints + service.ports.filter { $0.transport == .tcp }.map(\.containerPort))
        let open = await Self.select(from: Array(ports)) { await probe("\(replica.address):\($0)", delay) == .accepted }
        return ports.isEmpty || !open.isEmpty
    }

    /// Tests all items concurrently, and returns those that pass, in any order.
    private static func select<Item: Sendable>(
        from items: [Item],
        where test: @escaping @Sendable (Item) async -> Bool
    ) async -> [Item] {
        await withTaskGroup(of: Item?.self) { group in
            for item in items { group.addTask { await test(item) ? item : nil } }
            return await group.reduce(into: [Item]()) { if let item = $1 { $0.append(item) } }
        }
    }

    /// The nodes whose daemons have been down for longer than the grace period.
    package static func unavailable(_ members: [ClusterMember]) -> Set<String> {
        Set(
            members.filter { member in
                guard !member.isSelf else { return false }
                switch member.state {
                case .alive, .suspect: return false
                case .dead: return member.lastSeen > crashGrace
                case .left: return member.lastSeen > NodeView.leaveGrace
                }
            }.map(\.name)
        )
    }
}
