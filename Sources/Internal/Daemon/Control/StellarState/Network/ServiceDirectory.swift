package import StellarCore
package import StellarNet
package import StellarPlanning
import StellarStore
import Synchronization

/// A running replica that DNS, the proxy and published ports can route to.
package struct Replica: Sendable, Hashable {
    package var address: IPv4Address
    package var endpoints: [ReplicaStatus.Port] = []
    /// The start time, in seconds since 1970.
    package var startedAt: Int64 = 0
    /// The process id on the replica's node.
    package var pid: UInt32 = 0
    /// Whether the replica passes its health check, or has none. If not, it is used only while no other replica does.
    package var isServing = true
    /// See ``SlotStatus/isAnswering``.
    package var isAnswering = false
    /// Whether the replica's health check has neither passed nor given up yet.
    package var isStarting = false
    /// Whether the replica's service has published ports.
    package var isPublished = false
    /// See `Service.drainTimeout`. Set only for replicas on this node.
    package var drainTimeout: Duration?
    /// Whether all connections to the replica end at sockets in its own network namespace. Set only for replicas on this node.
    package var hasVisibleConnections: Bool = false
    /// The replica number. It is only set in the results of ``ServiceDirectory/serving(_:on:)``.
    package var number = 0
    /// The round trip to the replica's node, if known. The directory sets it only for serving replicas.
    package var roundTrip: Duration?
    /// The hash of the spec that the replica runs, if known.
    package var specification: SpecificationHash?
    /// The `accessHash` of the endpoints in that spec.
    package var accessHash: String?

    package init(
        address: IPv4Address,
        endpoints: [ReplicaStatus.Port] = [],
        startedAt: Int64 = 0,
        pid: UInt32 = 0,
        number: Int = 0
    ) {
        self.address = address
        self.endpoints = endpoints
        self.startedAt = startedAt
        self.pid = pid
        self.number = number
    }
}

extension [Replica] {
    /// The replicas that this node should send traffic to: all but those much further away than the nearest one.
    package var nearest: [Replica] { NodeDistance.nearest(of: self) { $0.roundTrip } }
}

/// Service discovery: the running replicas of all nodes, and the DNS records that users added.
///
/// The nameserver, the proxy and published ports all read from it. Updates are incremental, so their cost does not
/// depend on the number of other replicas.
package final class ServiceDirectory: Sendable {
    private struct State {
        /// The records that users added, by name in lower case.
        var userRecords: [String: [Record]] = [:]
        /// The replicas of every node, including this one.
        var replicas: [String: [ContainerID: Replica]] = [:]
        /// The last known round trip to each node.
        var roundTrips: [String: Duration] = [:]
        /// Nodes that are down. Their replicas are left out of DNS and receive no requests.
        var unavailable: Set<String> = []
        /// Replicas that stay in DNS and keep receiving requests although their node is considered down.
        var kept: Set<Location> = []
        /// Replicas that are left out although their node is up, because their status has turned out to be wrong.
        var excluded: Set<Location> = []
        /// Replica processes that are shutting down, by node. An entry is removed when the node reports that the process has
        /// exited.
        var ending: [String: [ContainerID: Ending]] = [:]

        /// The replicas that take requests, by `app.service`.
        var serving: [String: [Place: Replica]] = [:]
        /// The replicas that run but do not pass their health check, by `app.service`.
        var unready: [String: [Place: Replica]] = [:]
        /// By `app.service`: the numbers of the replicas that take requests only if no other does; see ``Rollout/untested``.
        var untested: [String: Set<Int>] = [:]
        /// The services whose last serving replica was stopped on purpose, as in a restart or a move.
        var drained: Set<String> = []
        /// For each reader, the services whose replicas changed since its last call of ``takeChanges(for:)``.
        var changed: [Reader: Set<String>] = [:]

        func counts(_ id: ContainerID, on node: String) -> Bool {
            let location = Location(id: id, node: node)
            return unavailable.contains(node) ? kept.contains(location) : !excluded.contains(location)
        }

        /// The replicas that get a service's traffic: the tested ones before the others, and among those the ready ones first.
        func best(of service: String) -> [Place: Replica]? {
            guard let untested = untested[service] else { return serving[service] ?? answering(service) }
            let ranks = [serving[service], answering(service)].compactMap(\.self)
            return ranks.lazy.compactMap { $0.filter { !untested.contains($0.key.number) }.nonEmpty }.first
                ?? ranks.first
        }

        private func answering(_ service: String) -> [Place: Replica]? {
            unready[service]?.filter(\.value.isAnswering).nonEmpty
        }

        func isEnding(_ replica: Replica, _ id: ContainerID, on node: String) -> Bool {
            ending[node]?[id]?.pid == replica.pid
        }
    }

    /// Identifies a replica within its service. The node is included because a moving replica can run on two nodes.
    private struct Place: Hashable {
        var number: Int
        var node: String
    }

    /// Identifies a replica on a particular node.
    package struct Location: Sendable, Hashable {
        package var id: ContainerID
        package var node: String
    }

    /// The components that call ``takeChanges(for:)``: the HTTP proxy's routes and the published ports.
    package enum Reader {
        case routes, ports
    }

    private struct Ending {
        var pid: UInt32
        var reportLimit: ContinuousClock.Instant
    }

    /// How long to wait for a node to report the exit of a replica that is shutting down. If no report arrives, for example
    /// because its disk is full, the replica has probably restarted at the same address and gets requests again.
    package static let reportLimit = Duration.seconds(30)

    /// The DNS zone that the nameserver serves.
    package let zone: LiveZone
    private let state = Mutex(State())
    private let store: any StoreBackend
    private let changes: TableFeed
    private let networkChanges: TableFeed
    private let listeners = Mutex<[AsyncStream<Void>.Continuation]>([])

    package init(store: any StoreBackend) {
        let store = store.received
        self.store = store
        zone = LiveZone()
        changes = store.changes(in: Tables.dnsRecords)
        networkChanges = store.changes(in: Tables.subnets)
    }

    // MARK: Replicas

    /// Adds, updates or removes a replica.
    ///
    /// - Parameter replica: nil if the replica is not running.
    package func set(_ id: ContainerID, on node: String, _ replica: Replica?) {
        state.withLock { set(id, on: node, to: replica, in: &$0) }
    }

    /// Updates a replica of another node from its status in the store. This node's own replicas are left unchanged.
    package func reload(_ id: ContainerID, on node: String) {
        guard node != store.node else { return }
        // Read the store while holding the mutex, so that a slow caller cannot overwrite a newer status.
        state.withLock { set(id, on: node, to: store.status(of: id, on: node)?.replica, in: &$0) }
    }

    private func set(_ id: ContainerID, on node: String, to replica: Replica?, in state: inout State) {
        let previous = state.replicas[node]?[id]
        guard previous != replica else { return }
        state.replicas[node, default: [:]][id] = replica
        // Clear the shutdown mark once the marked process has been replaced. A drain request can overtake gossip, so a status
        // of another process may also be an older one.
        if let pid = state.ending[node]?[id]?.pid, pid == previous?.pid, pid != replica?.pid {
            state.ending[node]?[id] = nil
        }
        guard state.counts(id, on: node) else { return }
        let isEnding = replica.map { state.isEnding($0, id, on: node) } ?? false
        serve(id, on: node, isEnding ? nil : replica, &state)
    }

    /// Marks a replica's process as shutting down, which removes the replica from DNS and stops new requests from this node.
    ///
    /// - Parameter drain: how long the process may keep running to finish its requests. ``reportLimit`` starts after that.
    package func setEnding(
        _ id: ContainerID,
        on node: String,
        pid: UInt32,
        after drain: Duration = .zero,
        now: ContinuousClock.Instant
    ) {
        state.withLock { state in
            state.ending[node, default: [:]][id] = Ending(pid: pid, reportLimit: now + drain + Self.reportLimit)
            if state.replicas[node]?[id]?.pid == pid { serve(id, on: node, nil, &state) }
        }
    }

    /// Notes that a replica was taken out of service on purpose, so that the proxy can wait for its replacement.
    package func setDrained(_ id: ContainerID) {
        let service = "\(id.app).\(id.service)"
        state.withLock { state in
            guard state.best(of: service) == nil else { return }
            state.drained.insert(service)
            state.changed[.routes]?.insert(service)
        }
        notifyListeners()
    }

    /// The services that have had no serving replica since ``setDrained(_:)``, as `app.service`.
    package var drained: Set<String> { state.withLock { $0.drained } }

    /// Puts replicas back into DNS and routing if they were marked as shutting down but no exit was reported within
    /// ``reportLimit``.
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

    /// Updates the replicas of all other nodes from the store.
    package func reloadAll() {
        for (node, replicas) in state.withLock({ $0.replicas }) { for id in replicas.keys { reload(id, on: node) } }
        for key in store.keys(in: Tables.replicas) { reload(key.child, on: key.parent) }
    }

    /// Sets the nodes that are down. Their replicas are removed from DNS and routing, except for the replicas in `kept`.
    ///
    /// - Parameter excluded: Replicas on other nodes to leave out too.
    package func setUnavailable(
        _ nodes: Set<String>,
        keeping kept: Set<Location> = [],
        excluding excluded: Set<Location> = []
    ) {
        state.withLock { state in
            let changed = state.unavailable.symmetricDifference(nodes)
                .union(state.kept.symmetricDifference(kept).map(\.node))
                .union(state.excluded.symmetricDifference(excluded).map(\.node))
            state.excluded = excluded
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

    /// Records how far away a node is. While that is unknown, the previous distance stays.
    package func setDistance(_ distance: NodeDistance, of node: String) {
        guard let roundTrip = distance.roundTrip else { return }
        state.withLock { state in
            guard state.roundTrips.updateValue(roundTrip, forKey: node) != roundTrip else { return }
            for (id, replica) in state.replicas[node] ?? [:] {
                guard state.counts(id, on: node), !state.isEnding(replica, id, on: node) else { continue }
                serve(id, on: node, replica, &state)
            }
        }
    }

    /// The replicas that a node has reported as serving.
    package func reportedReplicas(on node: String) -> [Location] {
        state.withLock { $0.replicas[node] ?? [:] }.filter(\.value.isServing).keys.map { Location(id: $0, node: node) }
    }

    /// The serving replicas on `nodes` that belong to a service with no serving replica outside of `nodes`.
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
        let place = Place(number: id.replica, node: node)
        let wasServed = state.serving[service] != nil
        var replica = replica
        replica?.number = id.replica
        if replica?.isServing == true || replica?.isAnswering == true { replica?.roundTrip = state.roundTrips[node] }
        state.serving[service, default: [:]][place] = replica?.isServing == true ? replica : nil
        state.unready[service, default: [:]][place] = replica?.isServing == false ? replica : nil
        if state.serving[service]?.isEmpty == true { state.serving[service] = nil }
        if state.unready[service]?.isEmpty == true { state.unready[service] = nil }
        for reader in [Reader.routes, .ports] { state.changed[reader]?.insert(service) }
        let isServed = state.serving[service] != nil
        if isServed || replica?.isAnswering == true { state.drained.remove(service) }
        func publish(_ replica: Replica?, at place: Place) {
            let id = ContainerID(app: id.app, service: id.service, replica: place.number)
            let records = replica.map { SlotRecords.all(of: id, $0, on: place.node, isServiceHealthy: isServed) }
            zone.apply(.records(records ?? [], of: .replica(id, node: place.node)))
        }
        publish(replica, at: place)
        if isServed != wasServed {
            for (place, other) in state.unready[service] ?? [:] { publish(other, at: place) }
        }
        notifyListeners()
    }

    private func notifyListeners() {
        for listener in listeners.withLock({ $0 }) { listener.yield() }
    }

    /// A stream that yields whenever a replica changes. Changes in quick succession may be coalesced into one element.
    package func news() -> AsyncStream<Void> {
        let (stream, continuation) = AsyncStream.makeStream(of: Void.self, bufferingPolicy: .bufferingNewest(1))
        listeners.withLock { $0.append(continuation) }
        return stream
    }

    /// The services whose replicas changed since the reader's last call, as `app.service`. The first call returns none.
    package func takeChanges(for reader: Reader) -> Set<String> {
        state.withLock { $0.changed.updateValue([], forKey: reader) ?? [] }
    }

    /// The serving replicas by `app.service`, optionally limited to some services or to one node. A service without any has
    /// those that answer although their check does not pass.
    package func serving(_ services: [String]? = nil, on node: String? = nil) -> [String: [Replica]] {
        state.withLock { state in
            (services ?? Array(state.serving.keys) + state.unready.keys).reduce(into: [:]) { serving, service in
                serving[service] = state.best(of: service)?.compactMap {
                    node == nil || $0.node == node ? $1 : nil
                }
            }
        }
    }

    /// Like ``serving(_:on:)``, but a service without any has its running ones. Health only chooses between
    /// replicas: the members of a cluster often become healthy only after they have reached each other.
    package func reachable(_ services: [String]? = nil, on node: String? = nil) -> [String: [Replica]] {
        state.withLock { state in
            (services ?? Array(state.serving.keys) + state.unready.keys).reduce(into: [:]) { found, service in
                let places = state.best(of: service) ?? state.unready[service]
                found[service] = places?.compactMap { node == nil || $0.node == node ? $1 : nil }
            }
        }
    }

    /// Sets the service names of an app, which exist in DNS even while no replica runs. Pass an empty list for a deleted
    /// app.
    package func setServices(_ names: [String], of app: String) {
        let current = Set(names.map { "\(app).\($0)" })
        state.withLock { state in
            state.drained = state.drained.filter { !$0.hasPrefix("\(app).") || current.contains($0) }
        }
        let names = names.map { ContainerID(app: app, service: $0, replica: 0).serviceDNSName }
        zone.apply(.services(names, app: app))
    }

    /// Keeps visitors from the new replicas of an app that have not been tested. One that is removed stays out until it is gone.
    package func setUntested(in desired: DesiredApp?, of app: String) {
        var wanted: [String: Set<Int>] = [:]
        for id in desired?.rollout?.untested ?? [] { wanted["\(app).\(id.service)", default: []].insert(id.replica) }
        let hasChanged = state.withLock { state in
            var hasChanged = false
            for service in Set(state.untested.keys.filter { $0.hasPrefix("\(app).") }).union(wanted.keys) {
                let leaving = state.untested[service, default: []].filter { number in
                    ContainerID("\(service).\(number)").flatMap { desired?.assignment[$0] } == nil
                        && [state.serving, state.unready].contains {
                            $0[service]?.keys.contains { $0.number == number } == true
                        }
                }
                let numbers = leaving.union(wanted[service] ?? []).nonEmpty
                guard numbers != state.untested[service] else { continue }
                state.untested[service] = numbers
                for reader in [Reader.routes, .ports] { state.changed[reader]?.insert(service) }
                hasChanged = true
            }
            return hasChanged
        }
        if hasChanged { notifyListeners() }
    }

    // MARK: User-defined DNS records

    /// Loads the subnets and the user-defined DNS records from the store. Returns the DNS names whose records cannot be
    /// decoded.
    @discardableResult
    package func load() -> [String] {
        loadSubnets()
        let names = store.keys(in: Tables.dnsRecords)
        let gone = state.withLock { Set($0.userRecords.keys) }.subtracting(names.map { $0.lowercased() })
        for name in gone { refresh(name) }
        return names.filter { !refresh($0) }
    }

    /// Follows changes to DNS records and subnets until cancelled.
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

    /// Gives the DNS zone the nodes' container subnets. Other addresses in the cluster's network range may belong to real
    /// hosts.
    private func loadSubnets() { zone.apply(.subnets(store.subnetClaims.map(\.subnet))) }

    /// Reloads the records of a name from the store.
    ///
    /// - Returns: False if the stored value is malformed.
    @discardableResult
    private func refresh(_ name: String) -> Bool {
        state.withLock { state in
            // Read the store while holding the `state` mutex, so that concurrent refreshes cannot overwrite newer records
            // with older ones.
            let records = store.get(name, from: Tables.dnsRecords)
            state.userRecords[name.lowercased()] = records
            zone.apply(.records(records ?? [], of: .name(name.lowercased())))
            return records != nil || !store.contains(name, in: Tables.dnsRecords)
        }
    }

    /// Replaces all records of a name. Records added by users take precedence over a replica's records of the same
    /// name.
    package func replace(_ name: String, with records: [Record]) async throws {
        let key = name.lowercased()
        try await store.write([Tables.dnsRecords.put(records.isEmpty ? nil : records, at: key)])
        refresh(key)
    }

    /// Removes a name's records of one type or of all types, if there are any.
    ///
    /// - Throws: FailedPrecondition for a replica's name, whose records exist as long as the replica does.
    package func remove(_ type: Record.Kind?, name: String) async throws {
        let key = name.lowercased()
        let (userRecords, isReplica) = state.withLock { ($0.userRecords[key], Self.ofReplicas($0)[key] != nil) }
        guard let userRecords else {
            guard !isReplica else {
                throw StellarError(
                    .failedPrecondition,
                    "the records of \(name) are managed by its app; delete the app to remove them"
                )
            }
            return
        }
        try await replace(name, with: type.map { type in userRecords.filter { $0.type != type } } ?? [])
    }

    // MARK: Lists

    /// All DNS records, both user-defined and generated for replicas, sorted by name.
    package func records() -> [Record] {
        state.withLock { state in
            state.userRecords.merging(Self.ofReplicas(state)) { userRecords, _ in userRecords }.sorted {
                $0.key < $1.key
            }.flatMap(\.value)
        }
    }

    /// The DNS records of `name`, ignoring case. User-defined records take precedence over those of replicas.
    package func records(of name: String) -> [Record] {
        let key = name.lowercased()
        return state.withLock { $0.userRecords[key] ?? Self.ofReplicas($0)[key] ?? [] }
    }

    private static func ofReplicas(_ state: State) -> [String: [Record]] {
        var byName: [String: [Record]] = [:]
        // Keep the node with each replica, because a moving replica can run on two nodes and has DNS records for both.
        let all = state.replicas.flatMap { node, replicas in
            replicas.filter { state.counts($0.key, on: node) }.map { (id: $0.key, node: node, replica: $0.value) }
        }
        for (id, node, replica) in all.sorted(by: { ($0.id, $0.node) < ($1.id, $1.node) }) {
            let isServed = state.serving["\(id.app).\(id.service)"] != nil
            for record in SlotRecords.all(of: id, replica, on: node, isServiceHealthy: isServed) {
                byName[record.name.lowercased(), default: []].append(record)
            }
        }
        return byName
    }
}
