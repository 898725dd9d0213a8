package import StellarAPI
package import StellarCore
import StellarHost
import StellarPeers
import StellarPlanning
package import StellarState

/// This node's view of the cluster at one moment. Alerts, risks and metrics are pure functions of the snapshot.
///
/// It comes from gossip and the local store alone, so taking it causes no traffic.
package struct ClusterSnapshot: Sendable {
    package struct NodeState: Sendable {
        package var name: String
        package var status = NodeView.Status.alive
        /// Whether this node can reach it. A suspect node still counts as up, and so does one whose daemon is restarting.
        var isUp = true
        var isDraining = false
        /// Set only while the node is running out of disk space.
        var freeDiskPercent: Int?
        var group = NodeGroups.main
        /// Whether its disk is full or read-only.
        var cannotWrite = false
        var cannotListContainers = false
    }

    package struct ReplicaState: Sendable {
        package enum Condition: Sendable {
            case ready
            /// It is being created, or waits for its dependencies or its first health check.
            case starting
            /// It exited successfully, and is not meant to restart.
            case completed
            case crashing
            /// It runs, but fails its health check.
            case unhealthy
            /// It failed, or waits for a restart.
            case unavailable
            /// Its node is down, or cannot keep its status up to date.
            case unknown
        }

        package var node: String
        var condition: Condition
    }

    package struct ServiceState: Sendable {
        package var app: String
        package var spec: Service
        package var replicas: [ReplicaState]
        /// The group of nodes that the service stays in, if any.
        var group: String?

        package var name: String { "\(app).\(spec.name)" }

        /// The number of replicas that should be running.
        var desiredCount: Int { replicas.count - count(.completed) }

        package func count(_ condition: ReplicaState.Condition) -> Int { replicas.count { $0.condition == condition } }
    }

    /// A deploy that did not succeed, and is still the app's latest.
    struct FailedDeploy: Sendable {
        var app: String
        /// Whether it has stopped. Otherwise it was rolled back.
        var isStopped = false
        /// Seconds since 1970.
        var time: Int64
    }

    /// This node's name.
    package var node: String
    /// Seconds since 1970.
    package var now: Int64
    package var nodes: [NodeState] = []
    /// All services except jobs.
    package var services: [ServiceState] = []
    package var jobs: [JobsJob] = []
    var failedDeploys: [FailedDeploy] = []
    /// The apps whose visitors mostly get server errors, each with the sentence about a deploy that came just before.
    var failingSites: [(app: String, recentDeploy: String?)] = []
    /// The newest version of each app that a concurrent command has displaced.
    var lostDeploys: [Revision] = []
    /// The newest version of each app that a concurrent command has deleted.
    var removedDeploys: [Revision] = []
    /// The services of each app whose ports are public only because a version was lost.
    var exposedByLoss: [String: [String]] = [:]
    /// For each app that has survived its deletion, the node that deleted it.
    var lostRemovals: [String: String] = [:]
    /// The notifications about tags that have moved, and about new access. They are not problems, so ``alerts`` leaves them out.
    var notices: [Alert] = []
    /// The record of each node, by `app.service`.
    var outOfMemoryKills: [String: [OutOfMemoryKills]] = [:]
    package var volumes: [(report: VolumeReport, standby: StandbyPolicy?)] = []
    /// The validity period of each host name's certificate, in seconds since 1970.
    package var certificates: [String: ClosedRange<Int64>] = [:]
    /// Why the order of a host name's first certificate failed.
    var certificateErrors: [String: String] = [:]
    /// When each node's proxy last crashed, in seconds since 1970.
    var proxyCrashes: [String: Int] = [:]
    /// See `Tables.hostProblems`.
    var hostProblems: [String: [String]] = [:]
    /// The nodes whose disk was copied or reverted.
    var forks: [String] = []
    /// The receivers that did not accept their last notification.
    var failingReceivers: [String] = []
    /// nil if nightly backups are off.
    var backups: BackupStatus?

    /// The names of all services and jobs, as `app.service`.
    var serviceNames: [String] { services.map(\.name) + jobs.map(\.name) }
}

extension ClusterSnapshot {
    /// - Parameter members: The gossip members, starting with this node.
    init(members: [NodeView], cache: LiveAppCache, certificates: [String: ClosedRange<Int64>], now: Int64) {
        let store = cache.store
        self.init(node: members.first?.id ?? "", now: now, certificates: certificates)
        // After a restart, gossip does not know the nodes that were already down.
        let seen = members.filter { !$0.address.isEmpty || store.contains($0.id, in: Tables.nodeInfo) }
        let views = (seen + store.unseenNodes(besides: members)).sorted { $0.id < $1.id }
        let up = Set(
            members.filter { $0.isAvailable || $0.status == .left && $0.lastSeen < NodeView.leaveGrace }.map(\.id)
        )
        nodes = views.filter {
            $0.isAvailable || !store.isForgotten($0.id) && !store.contains($0.id, in: Tables.removedNodes)
        }
        .map {
            NodeState(
                name: $0.id,
                status: $0.status,
                isUp: up.contains($0.id),
                isDraining: store.schedule(of: $0.id) == .draining,
                freeDiskPercent: store.get($0.id, from: Tables.lowDiskSpace),
                group: store.group(of: $0.id),
                cannotWrite: $0.announcesUnfit || $0.statusFault == .disk,
                cannotListContainers: $0.statusFault == .runtime
            )
        }
        let reporting = up.subtracting(members.filter { $0.statusFault != nil }.map(\.id))
        let apps = cache.current.apps
        for (_, desired) in apps.sorted(by: { $0.key < $1.key }) { add(desired, reporting: reporting, store: store) }
        for lost in lostDeploys.map(\.release.app) {
            exposedByLoss[lost.name] = apps[lost.name]?.servicesExposed(unlike: lost, among: store.portNodes(members))
        }
        removedDeploys = AppHistory.lostToRemovals(in: store)
        volumes = cache.volumeReports(nodes: members).map { ($0, apps[$0.volume.app]?.standby(of: $0.volume)) }
        for name in up.sorted() {
            hostProblems[name] = store.get(name, from: Tables.hostProblems)
            if store.forkProblem(of: name) != nil { forks.append(name) }
            proxyCrashes[name] = store.get(name, from: Tables.proxyCrashes)
            certificateErrors.merge(store.get(name, from: Tables.certificateErrors) ?? [:]) { first, _ in first }
        }
        let records = AccessRecords(store: store)
        notices += (records.allCredentials() + BearerTokens.credentials(in: store)).compactMap {
            Alert(aboutNew: $0, now: now)
        }
        backups = BackupStatus(in: store)
        for row in store.rows(in: Tables.outOfMemoryKills) {
            for (service, kills) in row.value { outOfMemoryKills[service, default: []].append(kills) }
        }
        failingReceivers = store.keys(in: Tables.deliveryErrors).filter {
            store.contains($0, in: Tables.alertReceivers)
        }
    }

    private mutating func add(_ desired: DesiredApp, reporting: Set<String>, store: any StoreBackend) {
        let app = desired.app.name
        let placed = Dictionary(grouping: desired.assignment.entries, by: \.slot.service)
        let runs = AppJobs(desired: desired, runs: store.jobRuns(of: app))
        for spec in desired.services {
            guard spec.job == nil else {
                jobs.append(runs.message(for: spec.name, now: now))
                continue
            }
            let replicas = (placed[spec.name] ?? []).map { id, node in
                guard reporting.contains(node) else { return ReplicaState(node: node, condition: .unknown) }
                let isCrashing = store.get(node, from: Tables.crashLoops)?.contains("\(id)") == true
                let status = store.status(of: id, on: node)
                if status?.hasCompleted == true, spec.isRestartedServer {
                    return ReplicaState(node: node, condition: .unavailable)
                }
                if !isCrashing, status?.state == .known(.restarting), status?.hasRecycled(as: spec) == true {
                    return ReplicaState(node: node, condition: .ready)
                }
                return ReplicaState(node: node, condition: isCrashing ? .crashing : .init(status))
            }
            services.append(
                ServiceState(app: app, spec: spec, replicas: replicas, group: spec.staysInGroup ? desired.group : nil)
            )
        }
        notices += store.imageUpdates(of: desired).map { service, digest in
            Alert(
                kind: Alert.imageUpdate,
                subject: "\(app).\(service.name)@\(digest.prefix(19))",
                severity: .info,
                summary: "\(app).\(service.name) can be updated: \(service.image) has a newer image.",
                hint: "\(Remedy("deploy", "--pull", service.name))",
                app: app
            )
        }
        let history = AppHistory(of: app, in: store)
        if let start = store.serverErrors(of: app, on: reporting)?.failingSince {
            failingSites.append((app, history.recentDeploy(of: desired, before: start, nodes: reporting)))
        }
        lostDeploys += history.lost(in: desired).prefix(1)
        lostRemovals[app] = AppRemoval.lost(in: desired, store: store).last?.origin
        if let ending = desired.failure?.ending {
            // A deploy that has waited for an offline site fails long after its command.
            let ended: Int64? = store.records(of: app)?.version.status?.time
            let time = max(history.revisions.first?.time ?? 0, ended ?? 0)
            failedDeploys.append(FailedDeploy(app: app, isStopped: ending == .stopped, time: time))
        }
    }
}

extension ClusterSnapshot.ReplicaState.Condition {
    /// - Parameter status: nil if the replica's node has not reported it yet.
    init(_ status: ReplicaStatus?) {
        switch (status?.state, status?.health) {
        case (.known(.running)?, .known(.unhealthy)?): self = .unhealthy
        case (.known(.failed)?, _): self = .unavailable
        case (.known(.running)?, .known(.starting)?): self = .starting
        case (.known(.running)?, _): self = .ready
        case (.known(.stopped)?, _): self = .completed
        default: self = status?.restartsInARow ?? 0 == 0 ? .starting : .unavailable
        }
    }
}
