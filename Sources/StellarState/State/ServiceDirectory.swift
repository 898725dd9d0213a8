package import StellarCore
package import StellarNet
import StellarStore
import Synchronization

/// A replica whose process runs, as its node reports it.
package struct Replica: Sendable, Hashable {
    package var address: IPv4Address
    package var endpoints: [ReplicaStatus.Port] = []
    /// Since when it runs, in seconds since 1970.
    package var startedAt: Int64 = 0
    /// Its process, on its node.
    package var pid: UInt32 = 0
    /// Whether it takes new requests. One that does not is found by its own name alone.
    package var isServing = true
    /// Whether ports of nodes lead to it.
    package var isPublished = false
    /// How long its requests may take to end when it stops. Only its own node knows it.
    package var drainTimeout = Service.defaultDrainTimeout
    /// Which replica of its service it is, in ``ServiceDirectory/serving(_:on:)``.
    package var number = 0

    package init(
        address: IPv4Address,
        endpoints: [ReplicaStatus.Port] = [],
        startedAt: Int64 = 0,
        pid: UInt32 = 0,
        isServing: Bool = true,
        isPublished: Bool = false,
        drainTimeout: Duration = Service.defaultDrainTimeout,
        number: Int = 0
    ) {
        self.address = address
        self.endpoints = endpoints
        self.startedAt = startedAt
        self.pid = pid
        self.isServing = isServing
        self.isPublished = isPublished
        self.drainTimeout = drainTimeout
        self.number = number
    }
}

/// Where the services of the cluster are: the running replicas of all nodes, and the DNS records that people made.
///
/// It is the one source of the nameserver's zone, the proxy's routes and the published ports. A change costs what it changes: ten
/// thousand replicas of other services make no difference to the one that moves.
package final class ServiceDirectory: Sendable {
    private struct State {
        /// By name in lower case.
        var made: [String: [Record]] = [:]
        /// By node, this one among them.
        var replicas: [String: [ContainerID: Replica]] = [:]
        /// Nodes whose replicas do not count at the moment.
        var unavailable: Set<String> = []
        /// Replicas on unavailable nodes that count anyway.
        var kept: Set<Location> = []
        /// Processes that are about to end, by node, until their node reports so.
        var ending: [String: [ContainerID: Ending]] = [:]

        /// The replicas that take requests, by `app.service`.
        var serving: [String: [Place: Replica]] = [:]
        /// The services that changed since a reader asked last.
        var changed: [Reader: Set<String>] = [:]

        func counts(_ id: ContainerID, on node: String) -> Bool {
            !unavailable.contains(node) || kept.contains(Location(id: id, node: node))
        }

        func isEnding(_ replica: Replica, _ id: ContainerID, on node: String) -> Bool {
            ending[node]?[id]?.pid == replica.pid
        }
    }

    /// A replica that is on its way from one node to another may be on both.
    private struct Place: Hashable {
        var number: Int
        var node: String
    }

    /// Identifies a replica on a particular node.
    package struct Location: Sendable, Hashable {
        package var id: ContainerID
        package var node: String
    }

    /// What follows the replicas, beside the zone.
    package enum Reader {
        case routes, ports
    }

    private struct Ending {
        var pid: UInt32
        var reportLimit: ContinuousClock.Instant
    }

    /// A node reports within moments that a process ends. Where no report arrives, as this node's disk is full, the slot may run
    /// again by now, most likely at the same address.
    package static let reportLimit = Duration.seconds(30)

    /// What the nameserver serves.
    package let zone: LiveZone
    private let state = Mutex(State())
    private let store: any StorePort
    private let changes: TableFeed
    private let networkChanges: TableFeed
    private let listeners = Mutex<[AsyncStream<Void>.Continuation]>([])

    package init(store: any StorePort) {
        self.store = store
        zone = LiveZone()
        changes = store.changes(in: Tables.dnsRecords)
        networkChanges = store.changes(in: Tables.subnets)
    }

    // MARK: Replicas

    /// - Parameter replica: nil when its process does not run.
    package func set(_ id: ContainerID, on node: String, _ replica: Replica?) {
        state.withLock { state in
            guard state.replicas[node]?[id] != replica else { return }
            state.replicas[node, default: [:]][id] = replica
            // What is said of a process does not hold for the next one.
            if let ending = state.ending[node]?[id], ending.pid != replica?.pid { state.ending[node]?[id] = nil }
            guard state.counts(id, on: node) else { return }
            let isEnding = replica.map { state.isEnding($0, id, on: node) } ?? false
            serve(id, on: node, isEnding ? nil : replica, &state)
        }
    }

    /// A replica's process is about to end: it loses its names, and gets no new requests from here.
    package func setEnding(
        _ id: ContainerID,
        on node: String,
        pid: UInt32,
        after drain: Duration = .zero,
        now: ContinuousClock.Instant = .now
    ) {
        state.withLock { state in
            state.ending[node, default: [:]][id] = Ending(pid: pid, reportLimit: now + drain + Self.reportLimit)
            if state.replicas[node]?[id]?.pid == pid { serve(id, on: node, nil, &state) }
        }
    }

    /// Processes whose end was not reported in time count again.
    package func restoreUnreported(now: ContinuousClock.Instant) {
        state.withLock { state in
            for (node, processes) in state.ending {
                for (id, ending) in processes where ending.reportLimit <= now {
                    state.ending[node]?[id] = nil
                    guard state.counts(id, on: node), let replica = state.replicas[node]?[id] else { continue }
                    serve(id, on: node, replica, &state)
                }
            }
        }
    }

    package func replica(_ id: ContainerID, on node: String) -> Replica? { state.withLock { $0.replicas[node]?[id] } }

    /// The addresses of all running replicas of an app, also of those that take no requests.
    package func addresses(of app: String) -> [IPv4Address] {
        state.withLock { $0.replicas.values.joined().compactMap { $0.key.app == app ? $0.value.address : nil } }
    }

    /// Replaces all replicas of the other nodes.
    package func set(others: [String: [ContainerID: Replica]]) {
        let known = state.withLock { $0.replicas.filter { $0.key != store.node } }
        for (node, replicas) in known {
            for id in replicas.keys where others[node]?[id] == nil { set(id, on: node, nil) }
        }
        for (node, replicas) in others { for (id, replica) in replicas { set(id, on: node, replica) } }
    }

    /// Leaves out the replicas on these nodes, except for `kept`, until the next call.
    package func setUnavailable(_ nodes: Set<String>, keeping kept: Set<Location> = []) {
        state.withLock { state in
            let changed = state.unavailable.symmetricDifference(nodes)
                .union(state.kept.symmetricDifference(kept).map(\.node))
            state.unavailable = nodes
            state.kept = kept
            for node in changed {
                for (id, replica) in state.replicas[node] ?? [:] {
                    let isServed = state.counts(id, on: node) && !state.isEnding(replica, id, on: node)
                    serve(id, on: node, isServed ? replica : nil, &state)
                }
            }
        }
    }

    /// The serving replicas on these nodes whose services have no serving replica on any other node.
    package func lastReplicas(on nodes: Set<String>) -> [Location] {
        state.withLock { state in
            var found: [Location] = []
            for node in nodes {
                for (id, replica) in state.replicas[node] ?? [:] where replica.isServing {
                    let places = state.serving["\(id.app).\(id.service)"] ?? [:]
                    if places.keys.allSatisfy({ nodes.contains($0.node) }) {
                        found.append(Location(id: id, node: node))
                    }
                }
            }
            return found
        }
    }

    private func serve(_ id: ContainerID, on node: String, _ replica: Replica?, _ state: inout State) {
        let service = "\(id.app).\(id.service)"
        var serving = replica?.isServing == true ? replica : nil
        serving?.number = id.replica
        state.serving[service, default: [:]][Place(number: id.replica, node: node)] = serving
        if state.serving[service]?.isEmpty == true { state.serving[service] = nil }
        for reader in [Reader.routes, .ports] { state.changed[reader]?.insert(service) }
        let records = replica.map { SlotRecords.all(of: id, $0, on: node) } ?? []
        zone.change { _ = $0.set(records, of: .replica(id, node: node)) }
        for listener in listeners.withLock({ $0 }) { listener.yield() }
    }

    /// Signals that replicas have changed. Several changes may be one signal.
    package func news() -> AsyncStream<Void> {
        let (stream, continuation) = AsyncStream.makeStream(of: Void.self, bufferingPolicy: .bufferingNewest(1))
        listeners.withLock { $0.append(continuation) }
        return stream
    }

    /// The services whose replicas changed since the reader's last call, as `app.service`; none at its first.
    package func takeChanges(for reader: Reader) -> Set<String> {
        state.withLock { $0.changed.updateValue([], forKey: reader) ?? [] }
    }

    /// The replicas that take requests, by `app.service`: of some services or of all, on one node or on all.
    package func serving(_ services: [String]? = nil, on node: String? = nil) -> [String: [Replica]] {
        state.withLock { state in
            (services ?? Array(state.serving.keys)).reduce(into: [:]) { serving, service in
                serving[service] = state.serving[service]?.compactMap { node == nil || $0.node == node ? $1 : nil }
            }
        }
    }

    /// The names of an app's services, which exist also while no replica runs; none where the app was deleted.
    package func setServices(_ names: [String], of app: String) {
        let names = names.map { ContainerID(app: app, service: $0, replica: 0).serviceDNSName }
        zone.change { $0.setServices(names, of: app) }
    }

    // MARK: Records that people make

    /// Reads the stored records. Returns the names whose stored value cannot be decoded.
    @discardableResult
    package func load() -> [String] {
        loadSubnets()
        let names = store.keys(in: Tables.dnsRecords)
        let gone = state.withLock { Set($0.made.keys) }.subtracting(names.map { $0.lowercased() })
        for name in gone { refresh(name) }
        return names.filter { !refresh($0) }
    }

    /// Applies changes of the store until cancelled.
    package func run() async {
        async let subnets: Void = { for await _ in networkChanges { loadSubnets() } }()
        for await news in changes {
            switch news {
            case .everything: load()
            case .entries(let entries): for name in entries.compactMap(Tables.dnsRecords.key) { refresh(name) }
            }
        }
        await subnets
    }

    /// Which addresses containers can have: those of the nodes' subnets. Others in the same network may be of real hosts.
    private func loadSubnets() {
        let subnets = store.subnetClaims.map(\.subnet)
        zone.change { $0.subnets = subnets }
    }

    /// Applies what the store has of a name now.
    ///
    /// - Returns: whether it can be decoded.
    @discardableResult
    private func refresh(_ name: String) -> Bool {
        state.withLock { state in
            // In the lock: two at a time must not leave the older of what they saw.
            let records = store.get(name, from: Tables.dnsRecords)
            state.made[name.lowercased()] = records
            zone.change { _ = $0.set(records ?? [], of: .name(name.lowercased())) }
            return records != nil || !store.contains(name, in: Tables.dnsRecords)
        }
    }

    /// Replaces all records of a name. What people make has precedence over a replica's record of the same name.
    package func replace(_ name: String, with records: [Record]) async throws {
        let key = name.lowercased()
        try await store.write([Tables.dnsRecords.put(records.isEmpty ? nil : records, at: key)])
        refresh(key)
    }

    /// Removes the records of one type, or of every type, of exactly this name; none is fine.
    ///
    /// - Throws: FailedPrecondition for the name of a container, whose records go with it.
    package func remove(_ type: Record.Kind?, name: String) async throws {
        let key = name.lowercased()
        let (made, isReplica) = state.withLock { ($0.made[key], Self.ofReplicas($0)[key] != nil) }
        guard let made else {
            guard !isReplica else {
                throw NameserverError(
                    .failedPrecondition,
                    "the records of \(name) belong to its container; delete the app"
                )
            }
            return
        }
        try await replace(name, with: type.map { type in made.filter { $0.type != type } } ?? [])
    }

    // MARK: Lists

    /// All records, by name, the replicas' own names after the services'.
    package func records() -> [Record] {
        state.withLock { state in
            state.made.merging(Self.ofReplicas(state)) { made, _ in made }.sorted { $0.key < $1.key }.flatMap(\.value)
        }
    }

    /// The records of exactly this name, in any case.
    package func records(of name: String) -> [Record] {
        let key = name.lowercased()
        return state.withLock { $0.made[key] ?? Self.ofReplicas($0)[key] ?? [] }
    }

    private static func ofReplicas(_ state: State) -> [String: [Record]] {
        var byName: [String: [Record]] = [:]
        // A replica that is on its way from one node to another may be on both.
        let all = state.replicas.flatMap { node, replicas in
            replicas.filter { state.counts($0.key, on: node) }.map { (id: $0.key, node: node, replica: $0.value) }
        }
        for (id, node, replica) in all.sorted(by: { ($0.id, $0.node) < ($1.id, $1.node) }) {
            for record in SlotRecords.all(of: id, replica, on: node) {
                byName[record.name.lowercased(), default: []].append(record)
            }
        }
        return byName
    }
}

/// Why the nameserver's records cannot be changed.
struct NameserverError: DomainError {
    var code: ErrorCode
    var message: String
}
