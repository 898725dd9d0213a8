import SimulatedGossip
import StellarAgent
import StellarCore
import StellarOrchestrator
import StellarPlanning
import StellarState
import StellarStore
import StellarSystem

/// The nodes and links of one cluster of a ``SitesOperator``, and what its hosts show of each site.
///
/// It also plays the migrations, and checks each process as it starts. Node 0 always stays online.
final class SimulatedSites {
    enum Outage: String, CaseIterable {
        /// The site keeps serving, and the cluster has noticed that it is gone.
        case link = "loses its link"
        /// The next command comes before gossip has noticed.
        case unnoticed = "has just lost its link"
        case power = "loses power"
    }

    /// Long enough for a rollout's progress deadline, and for the restart delay of a process.
    static let settleLimit: Duration = .seconds(400)

    let cluster: ClusterSimulation
    let terminal: OperatorTerminal
    /// The site of each node; nil for a hub.
    private var labels: [String?] = []
    /// The first rule that a process has broken by starting.
    private(set) var problem: String?

    /// - Parameter cluster: a simulation without nodes.
    init(_ cluster: ClusterSimulation) {
        self.cluster = cluster
        terminal = OperatorTerminal(cluster)
        cluster.onStart = { [weak self] id, service, node in self?.started(id, as: service, on: node) }
    }

    // MARK: Nodes and links

    func nodes(at site: String) -> [Int] { labels.indices.filter { labels[$0] == site } }

    func isOnline(_ site: String) -> Bool { nodes(at: site).contains { !terminal.unreachable.contains($0) } }

    func hasPower(_ site: String) -> Bool { nodes(at: site).contains(where: cluster.up.contains) }

    func addNode(at site: String?) throws {
        let name: String = "n\(cluster.count)"
        let own: [String: String] = site.map { [Site.nodeLabel: $0] } ?? [:]
        terminal.history.append("\(name) joins " + (site.map { "at \($0)" } ?? "as the hub"))
        labels.append(site)
        cluster.add(Node(id: name, labels: Labels(own)))
        _ = cluster.run(within: Self.settleLimit) { isSettled }
        guard site != nil else { return }
        // Unlike a daemon, simulated gossip soon forgets a dead node and its labels, so they must be in the store too.
        try terminal.run(nil) { daemon, _ in try await daemon.apps.maintenance.label(name, setting: own, removing: []) }
            .get()
    }

    /// Takes nodes out of the operator's reach. They can still reach each other.
    func disconnect(_ nodes: [Int], by outage: Outage) {
        terminal.unreachable.formUnion(nodes)
        for node in nodes {
            if outage == .power { cluster.powerOff(node) } else { cluster.gossip.network.groups[node] = nodes[0] }
        }
    }

    func reconnect(_ nodes: [Int]) {
        terminal.unreachable.subtract(nodes)
        for node in nodes {
            cluster.gossip.network.groups[node] = nil
            cluster.restart(node)
        }
    }

    /// Whether the reachable nodes agree on the records and on who is reachable, and no online site is being updated.
    var isSettled: Bool {
        let online: [Int] = labels.indices.filter { !terminal.unreachable.contains($0) }
        let daemons: [SimulatedDaemon] = online.compactMap { cluster.lives[$0]?.daemon }
        guard daemons.count == online.count,
            SimulatedTill.sites.allSatisfy({ !isOnline($0) || desired(at: $0)?.rollout == nil }),
            online.allSatisfy({ cluster.views(of: $0).availableIDs.map(cluster.index).sorted() == online })
        else { return false }
        let entries: [StoreEntry] = cluster.entries(daemons[0])
        return daemons.dropFirst().allSatisfy { cluster.entries($0) == entries }
    }

    // MARK: The hosts

    /// A site's app, as the operator sees it.
    func desired(at site: String) -> DesiredApp? {
        cluster.lastDaemons[0]?.reconciler.cache.current.apps[SimulatedTill.app(at: site)]
    }

    /// The node that has a site's database, among those that have power. After a restore, two can believe that they have it.
    func home(of site: String, preferring preferred: Int? = nil) -> Int? {
        let homes: [Int] = nodes(at: site).filter {
            cluster.up.contains($0) && cluster.hosts[$0].disk.volumes[database(of: site)]?.status.role == .primary
        }
        return homes.first { $0 == preferred } ?? homes.first
    }

    private func database(of site: String) -> VolumeID {
        VolumeID(app: SimulatedTill.app(at: site), name: SiteModel.database)
    }

    private func servers(on node: Int) -> [SimulatedHost.Container] {
        cluster.hosts[node].containers.values.filter { $0.isRunning && $0.service.job == nil }
    }

    /// The counterpart of the model's facts, for whatever runs and is stored at a site.
    func facts(at site: String) -> [String] {
        let hasStopped: Bool = desired(at: site)?.release.stop != nil
        var facts: [String] = hasStopped ? [SiteModel.State.stoppedFact] : []
        for node in nodes(at: site) where cluster.up.contains(node) {
            let disk: SimulatedDisk = cluster.hosts[node].disk
            for (volume, directory) in disk.volumes where directory.status.role == .primary {
                let contents: [Int] = disk.contents[directory.inode]?.rows ?? []
                facts.append(SiteModel.State.fact(about: "volume \(volume.name)", contents: contents))
            }
            for container in servers(on: node) where !hasStopped {
                let contents: [Int] = container.mounts.values.flatMap { disk.contents[$0]?.rows ?? [] }
                let subject: String = describe(container.service, at: site, on: node)
                facts.append(SiteModel.State.fact(about: subject, contents: contents))
            }
        }
        return facts.sorted()
    }

    private func describe(_ service: Service, at site: String, on node: Int) -> String {
        guard let version = service.secretVersions[SimulatedTill.secret] else {
            return SiteModel.State.databaseServer(image: SimulatedShop.version(of: service))
        }
        let value: [UInt8]? = cluster.lastDaemons[node]?.store
            .secret(SimulatedTill.secret, version: version, of: SimulatedTill.app(at: site))?.bytes
        return SiteModel.State.server(
            version: SimulatedTill.number("VERSION", of: service),
            secret: value.map { String(decoding: $0, as: UTF8.self) } ?? "missing"
        )
    }

    /// Describes a volume that is on a node outside its site; nil if there is none.
    var strayVolume: String? {
        for (node, site) in labels.enumerated() {
            let own: String? = site.map(SimulatedTill.app)
            guard let volume = cluster.hosts[node].disk.volumes.keys.filter({ $0.app != own }).min() else { continue }
            return "volume \(volume) is on n\(node), outside its site"
        }
        return nil
    }

    /// Makes each server at a site append a row to its volume.
    func write(_ row: Int, at site: String) {
        for node in nodes(at: site) {
            for (volume, inode) in servers(on: node).flatMap(\.mounts) {
                change(volume, inode: inode, on: node) { $0.append(row) }
            }
        }
    }

    private func change(_ volume: VolumeID, inode: Int, on node: Int, _ body: (inout [Int]) -> Void) {
        let host: SimulatedHost = cluster.hosts[node]
        guard var contents = host.disk.contents[inode] else { return }
        body(&contents.rows)
        host.disk.contents[inode] = contents
        host.disk.lastWrites[volume] = host.simulation.map { cluster.clock(of: $0.life).unixMilliseconds }
    }

    private func started(_ id: ContainerID, as service: Service, on node: Int) {
        guard let site = labels[node], id.app == SimulatedTill.app(at: site) else {
            return report("\(id) has started on n\(node), outside its site")
        }
        let needed: Int = SimulatedTill.number("SCHEMA", of: service)
        guard needed > 0 else { return }
        guard let home = home(of: site, preferring: node),
            let inode = cluster.hosts[home].disk.volumes[database(of: site)]?.inode
        else { return report("\(id) has started without its database") }
        let schema: Int = -min(0, cluster.hosts[home].disk.contents[inode]?.rows.first ?? 0)
        if service.job == nil {
            if schema < needed { report("\(id) needs schema \(needed), but has started on schema \(schema)") }
        } else if schema > needed {
            report("\(id) has run the migration to schema \(needed) on schema \(schema)")
        } else if schema < needed, SimulatedHost.exit(of: service.process)?.status == 0 {
            change(database(of: site), inode: inode, on: home) { $0 = [-needed] + $0.filter { $0 > 0 } }
        }
    }

    private func report(_ text: String) { problem = problem ?? text }
}
