import StellarAgent
import StellarCore
import StellarOrchestrator
import StellarPlanning
import StellarState

/// Compares the hosts of a growing cluster with what its operator knows and was told.
struct GrowthChecks {
    /// A broken rule, which ends the run.
    struct Violation: Error { var text: String }

    struct Process: Hashable, CustomStringConvertible {
        var id: ContainerID
        var node: Int
        var pid: UInt32?
        var version: String

        var description: String { "\(id) \(version) on n\(node)" }
    }

    /// The site of the nodes that have public addresses. The other sites are behind NAT.
    static let internet = 0

    private let cluster: ClusterSimulation
    /// The site of each node.
    var sites: [Int] = []
    /// The site at which each app belongs.
    private var homes: [String: Int] = [:]
    private var scopes: [UInt16: GrowthModel.Port.Scope] = [:]
    /// The words of the messages that announced each port, which include the names of its nodes.
    private var announcements: [UInt16: Set<Substring>] = [:]

    init(_ cluster: ClusterSimulation) { self.cluster = cluster }

    /// Notes what an app file asks for.
    mutating func read(_ file: GrowthModel.File, of app: String) {
        homes[app] = sites[file.values.compactMap(\.node).first ?? 0]
        for port in file.values.compactMap(\.port) { scopes[port.number] = port.scope }
    }

    /// Notes a line that a command printed.
    mutating func read(_ message: String) {
        guard message.hasPrefix("Port "), message.contains(" becomes public on ") else { return }
        let words = message.split { " ,.".contains($0) }
        if let port = UInt16(words[1]) { announcements[port, default: []].formUnion(words) }
    }

    // MARK: Processes

    var processes: Set<Process> {
        var found: Set<Process> = []
        for (node, host) in cluster.hosts.enumerated() {
            for (name, container) in host.containers where container.isRunning {
                guard let id = ContainerID(name) else { continue }
                found.insert(
                    Process(id: id, node: node, pid: container.pid, version: container.service.process.args[0])
                )
            }
        }
        return found
    }

    /// The running replicas, in the form of ``GrowthModel/replicas``.
    var replicas: [String] { processes.map { "\($0.id.app).\($0.id.service) \($0.version)" }.sorted() }

    /// The replicas that a node lists as desired, in the form of ``GrowthModel/replicas``.
    func replicas(listedBy node: Int) -> [String] {
        apps(on: node).flatMap { name, desired in
            desired.app.services.filter { $0.job == nil }.flatMap {
                repeatElement("\(name).\($0.name) \($0.process.args[0])", count: $0.replicas)
            }
        }.sorted()
    }

    func check(_ replicas: [String], match model: GrowthModel) throws {
        let differences = replicas.difference(from: model.replicas).map { change in
            switch change {
            case .insert(_, let replica, _): "unexpected \(replica)"
            case .remove(_, let replica, _): "missing \(replica)"
            }
        }
        guard differences.isEmpty else { throw Violation(text: differences.joined(separator: ", ")) }
    }

    /// Checks that these very processes still run.
    func checkUndisturbed(_ earlier: Set<Process>) throws {
        let gone = earlier.subtracting(processes).map(\.description).sorted()
        guard gone.isEmpty else { throw Violation(text: "stopped, restarted or moved: \(gone)") }
    }

    // MARK: Placement

    func apps(on node: Int) -> [String: DesiredApp] {
        cluster.lives[node]?.daemon?.reconciler.cache.current.apps ?? [:]
    }

    /// The node of each job and single-replica service of an app, by service, as `observer` knows them.
    func singles(of app: String, seenBy observer: Int = 0) -> [String: String] {
        let entries = apps(on: observer)[app]?.assignment.entries ?? []
        return Dictionary(grouping: entries, by: \.slot.service).compactMapValues { $0.count == 1 ? $0[0].node : nil }
    }

    /// The nodes that have the volumes of an app's stopped services.
    func nodesWithIdleData(of app: String) -> Set<String> {
        guard let desired = apps(on: 0)[app] else { return [] }
        return Set(desired.volumes.homes.filter { desired.replicas(using: $0.key).isEmpty }.values)
    }

    /// Checks that the given ``singles(of:seenBy:)`` are on at most `limit` nodes.
    func check(_ singles: [String: String], of app: String, useAtMost limit: Int) throws {
        guard Set(singles.values).count > max(limit, 1) else { return }
        throw Violation(text: "\(app) depends on more nodes than it needs: \(singles)")
    }

    /// Checks that the replicas of each service of a new app use as many nodes as they can.
    func checkSpread(of app: String) throws {
        let available = sites.count { $0 == homes[app] }
        for replicas in Dictionary(grouping: processes.filter { $0.id.app == app }, by: \.id.service).values
        where Set(replicas.map(\.node)).count < min(replicas.count, available) {
            throw Violation(text: "replicas are not spread: \(replicas)")
        }
    }

    /// Checks that no process has ever started outside its app's site.
    func checkSites() throws {
        for (node, host) in cluster.hosts.enumerated() {
            guard let stray = host.starts.first(where: { homes[$0.id.app] != sites[node] }) else { continue }
            throw Violation(text: "\(stray.id) left its site for n\(node)")
        }
    }

    // MARK: Ports

    func portNodes(seenBy node: Int) -> [PortNode] {
        guard let life = cluster.lives[node] else { return [] }
        return life.daemon?.store.portNodes(SimulatedEnvironment(life: life, cluster: cluster).nodes()) ?? []
    }

    /// The ports that a node's firewall would forward.
    private func openPorts(on node: Int) -> [PortTable.Entry] {
        PortTable(apps(on: node).values, nodes: portNodes(seenBy: node)).entries.filter { $0.isOpen(on: "n\(node)") }
    }

    /// Checks that each open port is at its app's site unless the file asks for more, and was announced if it is public.
    func checkPorts() throws {
        for node in cluster.up {
            for entry in openPorts(on: node) {
                let port = entry.port.ports.lowerBound
                guard scopes[port] == .everyNode || homes[entry.app] == sites[node] else {
                    throw Violation(text: "port \(port) is open on n\(node), where \(entry.service) may not run")
                }
                guard sites[node] == Self.internet, scopes[port] != .loopback else { continue }
                guard announcements[port]?.contains("n\(node)") == true else {
                    throw Violation(text: "port \(port) of \(entry.service) became public on n\(node) unannounced")
                }
            }
        }
    }

    /// Checks that a running service's port is open on its own nodes, or on all nodes if the file asks for that.
    func checkPortsAreOpen(in model: GrowthModel) throws {
        let open = sites.indices.map { openPorts(on: $0).map(\.port.ports.lowerBound) }
        for process in processes {
            guard let port = model.apps[process.id.app]?.file[process.id.service]?.port else { continue }
            for node in port.scope == .everyNode ? Array(sites.indices) : [process.node]
            where !open[node].contains(port.number) {
                throw Violation(text: "port \(port.number) of \(process) is closed on n\(node)")
            }
        }
    }

    // MARK: Conflicts

    /// Checks that the history of an app reports a deploy that lost a conflict.
    func checkLostDeployIsReported(of app: String) throws {
        guard let store = cluster.lives[0]?.daemon?.store else { return }
        // The hosts can match the model before the winner or the loser's history has arrived.
        let isReported = cluster.run(within: .seconds(60)) {
            apps(on: 0)[app].map { !AppHistory(of: app, in: store).lost(in: $0).isEmpty } ?? true
        }
        guard isReported else { throw Violation(text: "a deploy of \(app) was lost without an alert") }
    }

    /// Checks that an app that has survived its deletion reports that, and gets its history back.
    func checkLostRemovalIsReported(of app: String) throws {
        guard let store = cluster.lives[0]?.daemon?.store, let desired = apps(on: 0)[app] else { return }
        guard cluster.run(within: .seconds(60), until: { !AppRemoval.lost(in: desired, store: store).isEmpty }) else {
            throw Violation(text: "the removal of \(app) was lost without an alert")
        }
        let hasHistory = cluster.run(within: .seconds(60)) {
            cluster.lives.compactMap { $0?.daemon?.store }.allSatisfy {
                AppHistory(of: app, in: $0).revisions.count >= min(desired.latestRevision, AppHistory.limit)
            }
        }
        guard hasHistory else { throw Violation(text: "the lost removal of \(app) erased its history") }
    }
}
