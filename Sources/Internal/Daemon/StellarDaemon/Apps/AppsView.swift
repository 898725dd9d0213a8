package import StellarAPI
import StellarAgent
import StellarCore
import StellarHost
import StellarOrchestrator
import StellarPlanning
package import StellarState
import StellarStore
import StellarSystem
import SwiftProtobuf

/// Provides the status of all apps in the cluster for the API.
///
/// It reads from the local store and never calls other nodes, so a dead node cannot delay it. Each replica is shown
/// with the status that its node last reported, along with the state of that node.
package struct AppsView: Sendable {
    var reconciler: Reconciler
    /// Returns all nodes, starting with this one.
    var nodes: @Sendable () async -> [NodeView]

    package func applications() async -> [ApplicationApp] {
        let snapshot = await snapshot()
        let names = Set(snapshot.cache.apps.keys).union(snapshot.pending.keys)
        return names.sorted().compactMap { snapshot.message($0) }
    }

    func application(_ name: String) async throws -> ApplicationApp {
        let snapshot = await snapshot()
        guard var message = snapshot.message(name) else { throw AppError.notFound(name) }
        guard let desired = snapshot.cache.apps[name] else {
            if let app = snapshot.pending[name]?.command.spec(given: nil) {
                message.definition = ApplicationCreateRequest(app)
            }
            return message
        }
        // Leave out services that were deleted individually, so that redeploying this definition does not restore them.
        var app = desired.app
        app.services = desired.services
        // Volumes declared by an image are not part of the app file.
        for index in app.services.indices { app.services[index].volumes.removeAll(where: \.isOfImage) }
        message.definition = ApplicationCreateRequest(app)
        let revision = AppHistory(of: name, in: reconciler.store).current(in: desired)
        if let provenance = revision?.provenance { message.definition.provenance = ApplicationProvenance(provenance) }
        return message
    }

    /// Returns the lines that `sctl why` prints for an app, a service or a replica.
    package func why(
        _ name: String,
        isVerbose: Bool = true,
        for requester: Requester = .daemon
    ) async throws -> [String] {
        guard let selection = Selection(name) else { throw AppError.notFound(name) }
        let snapshot = await snapshot()
        let explainer = AppExplainer(selection, snapshot, isVerbose: isVerbose, for: requester)
        guard let lines = explainer.lines(now: reconciler.clock.unixSeconds) else { throw AppError.notFound(name) }
        return lines
    }

    /// Returns an app's revisions, newest first.
    ///
    /// - Parameters:
    ///   - withDetails: false for the view role, which does not learn what has changed in the fields that it cannot read.
    ///   - showsValues: whether the diffs have the values of those fields.
    func history(of name: String, withDetails: Bool = true, showsValues: Bool = false) throws -> [ApplicationVersion] {
        let desired = try reconciler.cache.current.desired(name)
        let history = AppHistory(of: name, in: reconciler.store)
        let current = history.current(in: desired)
        let lost = history.lost(in: desired)
        let ids = RevisionIDs(reconciler.store)
        func shown(_ app: App) -> App { withDetails ? app : app.withoutFreeText }
        return history.revisions.map { revision in
            .with { version in
                version.number = UInt32(clamping: revision.number)
                version.id = ids.id(for: revision.release.hash)
                version.node = revision.node
                version.command = revision.command
                version.commit = revision.provenance?.commit?.description ?? ""
                if withDetails, let commit = revision.provenance?.commit {
                    version.subject = commit.subject
                    version.author = commit.author
                }
                version.createdAt.seconds = revision.time
                version.changes =
                    withDetails ? revision.detailedChanges ?? revision.changes : revision.changes.map(Self.withoutPaths)
                version.current = revision == current
                version.failure = revision.failure
                version.lost = revision.wasLost || lost.contains(revision)
                guard let earlier = history[revision.release.parent]?.release else { return }
                version.diff = ApplicationFieldChange.between(
                    (shown(earlier.app), earlier.images),
                    and: (shown(revision.release.app), revision.release.images),
                    showsValues: withDetails && showsValues
                )
            }
        }
    }

    /// Removes the paths from a stored summary such as `web: file /etc/web.conf, labels`.
    private static func withoutPaths(_ summary: String) -> String {
        summary.split(separator: ", ").map { part in
            part.firstRange(of: "file /").map { "\(part[..<$0.lowerBound])a file" } ?? String(part)
        }.joined(separator: ", ")
    }

    private func snapshot() async -> AppsSnapshot {
        let all = await nodes()
        return await reconciler.snapshot(Dictionary(all.map { ($0.id, $0) }, uniquingKeysWith: { first, _ in first }))
    }
}

/// A snapshot of this node's view of all apps.
struct AppsSnapshot: Sendable {
    var own: String
    var cache: AppCache
    /// The status of each replica on this node.
    var statuses: [ContainerID: SlotStatus]
    /// The replicas that this node is removing.
    var leaving: Set<ContainerID>
    var nodes: [String: NodeView]
    var store: any StoreBackend
    /// The commands that have not written a revision yet, keyed by app name.
    var pending: [String: PendingCommand]
    /// The time of the snapshot, in seconds since 1970.
    var now: Int64
    var volumes: VolumesView
    /// See ``Reconciler/uninspected``.
    var uninspected: Set<ContainerID> = []

    func node(_ id: String) -> NodeView { nodes[id] ?? .unknown(id) }

    /// Returns a replica's status: from memory if it is on this node, otherwise as its node last reported it.
    func status(_ id: ContainerID, on node: String) -> ReplicaStatus? {
        guard node == own, !uninspected.contains(id) else { return store.status(of: id, on: node) }
        return statuses[id].map { ReplicaStatus($0, endpoints: []) }
    }

    /// See ``NodeView/whyStateIsUnknown``. This node's statuses come from memory, so its disk does not matter.
    func whyStateIsUnknown(on name: String) -> String? {
        name == own && node(name).statusFault == .disk ? nil : node(name).whyStateIsUnknown
    }

    func isRunning(_ id: ContainerID, on name: String) -> Bool {
        whyStateIsUnknown(on: name) == nil && status(id, on: name)?.state == .known(.running)
    }

    /// Returns the volume problems of each replica, with possible remedies. Running replicas are omitted, because their
    /// node's status is more current than the store.
    func volumeProblems(of desired: DesiredApp) -> [ContainerID: [String]] {
        if desired.assignment.entries.allSatisfy({ isRunning($0, on: $1) }) { return [:] }
        return volumes.problemsOfReplicas(in: desired).filter {
            !isRunning($0.key, on: desired.assignment[$0.key] ?? "")
        }
    }

    /// Returns the API message for an app, even if its first deploy is still pulling images.
    func message(_ name: String) -> ApplicationApp? {
        if let desired = cache.apps[name] { return message(desired) }
        guard let command = pending[name] else { return nil }
        let app = command.command.spec(given: nil) ?? App(name: name)
        var desired = DesiredApp(app: app, assignment: Assignment(), createdAt: command.write.time)
        for service in desired.app.services {
            for replica in 0..<service.replicas {
                desired.assignment[ContainerID(app: name, service: service.name, replica: replica)] = command.node
            }
        }
        var message = message(desired)
        for index in message.replicas.indices {
            // The replica has not been placed yet, so show a node only if the service is pinned to one.
            message.replicas[index].node = service(desired, message.replicas[index])?.node ?? ""
            message.replicas[index].status = RuntimeReplicaStatus.with { status in
                status.state = SlotState.pulling.rawValue
                status.reason = pullMessage(for: command)
            }
        }
        return message
    }

    private func service(_ desired: DesiredApp, _ message: RuntimeReplica) -> Service? {
        ContainerID(message.name).flatMap { desired.app.service(named: $0.service) }
    }

    /// Returns a status such as `ctr-01 is pulling images since 2026-01-02T03:04:05Z`.
    func pullMessage(for command: PendingCommand) -> String {
        "\(command.node) is pulling images since \(WallClock.rfc3339(command.write.time))"
    }

    func serverErrors(of app: String) -> ServerErrors? {
        store.serverErrors(of: app, on: Array(nodes.values).availableIDs)
    }

    /// Returns the API message for an app.
    func message(_ desired: DesiredApp) -> ApplicationApp {
        var message = ApplicationApp()
        message.name = desired.app.name
        message.labels = desired.app.labels.list
        message.createdAt.seconds = desired.createdAt
        message.version = UInt32(clamping: desired.release.id.number)
        message.imageUpdates = store.imageUpdates(of: desired).map(\.service.name)
        if let counts = serverErrors(of: desired.name) {
            message.recentErrors = counts.errors
            message.recentRequests = counts.requests
        }
        message.updating = desired.rollout != nil
        message.waitingForNode = desired.isWaitingForNode(available: Array(nodes.values).availableIDs)
        if let failure = desired.failure {
            message.failure.outcome = failure.ending == .stopped ? .stopped : .rolledBack
            message.failure.reason = failure.reason
        }
        message.replicas = replicaMessages(of: desired)
        return message
    }

    private func replicaMessages(of desired: DesiredApp) -> [RuntimeReplica] {
        let volumeProblems: [ContainerID: [String]] = self.volumeProblems(of: desired)
        var templates: [Service: RuntimeReplica] = [:]
        return desired.replicas.compactMap { replica -> RuntimeReplica? in
            guard let node = replica.node else { return nil }
            let id: ContainerID = replica.id
            var item: RuntimeReplica = templates[replica.declared] ?? Self.template(of: replica.declared, in: id.app)
            templates[replica.declared] = item
            item.name = id.description
            item.node = node
            item.imageDigest = replica.digest ?? ""
            item.status = status(of: id, on: node)
            item.status.outdated = replica.standing == .outdated
            if let problems = volumeProblems[id] {
                item.status.volumeProblems = problems
                let lastReport = whyStateIsUnknown(on: node) == nil ? [] : [item.status.reason]
                item.status.reason = (lastReport + problems).joined(separator: "; ")
            }
            if let move = desired.moves[id] {
                (item.status.movedFrom, item.status.movedBecause) = (move.from, move.reason.rawValue)
                item.status.movedAt.seconds = move.since
            }
            return item
        }
    }

    /// Returns a message with the fields that all replicas with this spec share.
    private static func template(of service: Service, in app: String) -> RuntimeReplica {
        var template: RuntimeReplica = RuntimeReplica(service)
        template.labels = ContainerLabels.shown(of: service, app: app).sorted { $0.key < $1.key }.map {
            "\($0.key)=\($0.value)"
        }
        return template
    }

    private func status(of id: ContainerID, on name: String) -> RuntimeReplicaStatus {
        let node = node(name)
        var message = RuntimeReplicaStatus()
        message.nodeStatus = node.status.rawValue
        if node.status != .unknown { message.nodeLastSeen.seconds = now - node.lastSeen.components.seconds }
        let status = status(id, on: name) ?? ReplicaStatus(SlotStatus(), endpoints: [])
        message.address = status.address ?? ""
        message.restarts = UInt32(clamping: status.restarts)
        if status.startedAt > 0 { message.startedAt.seconds = status.startedAt }
        if let cause = whyStateIsUnknown(on: name) {
            message.state = RuntimeReplicaStatus.unknownState
            message.reason = "\(cause); last reported: \(status.summary)"
            return message
        }
        message.state = status.isRestartInProgress ? SlotState.restarting.rawValue : status.state.rawValue
        if status.state == .known(.stopped) { message.state = (status.restingState ?? .known(.completed)).rawValue }
        message.pid = status.pid
        message.reason = status.reason
        message.health = status.health?.rawValue ?? ""
        message.healthReason = status.healthReason ?? ""
        return message
    }
}

extension ReplicaStatus {
    /// Whether a process that exited is being started again. Users see this as `restarting`, not as `creating`.
    var isRestartInProgress: Bool {
        restartsInARow > 0 && (state == .known(.creating) || state == .known(.starting))
    }
}

extension Reconciler {
    func snapshot(_ nodes: [String: NodeView]) -> AppsSnapshot {
        let volumes = VolumesView(cache: cache, nodes: Array(nodes.values), now: clock.unixSeconds)
        let cache = cache.current
        return AppsSnapshot(
            own: node.id,
            cache: cache,
            statuses: statuses,
            leaving: Set(machines.values.filter { $0.isShown && $0.desired == nil }.map(\.id)),
            nodes: nodes,
            store: store,
            pending: store.pendingCommands(on: Array(nodes.values).availableIDs, cache),
            now: volumes.now,
            volumes: volumes,
            uninspected: uninspected
        )
    }
}
