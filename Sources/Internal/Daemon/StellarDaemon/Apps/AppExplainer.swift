import StellarCore
import StellarNet
import StellarOrchestrator
import StellarPeers
import StellarPlanning
import StellarState
import StellarStore

/// Builds the output of `sctl why` from this node's view of the cluster.
///
/// The short form lists problems and their remedies, and then a summary. The verbose form also describes the latest
/// command, the networks and every replica.
struct AppExplainer {
    private let selection: Selection
    private let snapshot: AppsSnapshot
    private let isVerbose: Bool
    /// The reader, whose login may be limited to some apps.
    private let requester: Requester

    /// For this many seconds after a restart, a running replica is reported because it may be in a crash loop.
    private static let recentRestart: Int64 = 60
    /// For this many seconds, an out-of-memory kill is reported, so that last night's alert can still be explained.
    private static let recentKill: Int64 = 24 * 3600

    init(_ selection: Selection, _ snapshot: AppsSnapshot, isVerbose: Bool, for requester: Requester) {
        self.requester = requester
        self.isVerbose = isVerbose
        self.selection = selection
        self.snapshot = snapshot
    }

    /// Returns the explanation, or nil if this node does not know the selected app, service or replica.
    ///
    /// - Parameter now: The current time, in seconds since 1970.
    func lines(now: Int64) -> [String]? {
        let pending = snapshot.pending[selection.app].map { [describePending($0, now)] } ?? []
        guard let lines = recorded(now: now) else { return pending.nonEmpty }
        return lines + pending + isolationWarning
    }

    private var availableNodes: Set<String> { Array(snapshot.nodes.values).availableIDs }

    /// A node that reaches no peer cannot tell their failure from its own disconnection.
    private var isolationWarning: [String] {
        let peers = snapshot.nodes.values.filter {
            $0.id != snapshot.own && $0.status != .left && !snapshot.store.isForgotten($0.id)
        }
        guard !peers.isEmpty, !peers.contains(where: \.isAvailable) else { return [] }
        return [
            "Warning: \(snapshot.own) cannot reach any other node. If its own network link is down, the others may be "
                + "running normally. Check them before you act on this report."
        ]
    }

    /// Describes a pending command, which has been accepted but has not written its revision yet.
    private func describePending(_ pending: PendingCommand, _ now: Int64) -> String {
        let command = pending.command.summary(given: snapshot.cache.apps[selection.app])
        let start = "\(by(pending.write)) accepted a command (\(command)) at \(time(pending.write.time, now))"
        let cancel = "To cancel it: \(Remedy("rm", selection.app))."
        let isNew = snapshot.cache.apps[selection.app] == nil
        return isNew
            ? "\(start) and is pulling the images. \(cancel)"
            : "\(start) and is pulling the images or making a backup. The app is unchanged until that finishes. "
                + "To cancel it, deploy the version that you want instead (with --no-backup to skip the backup)."
    }

    private func recorded(now: Int64) -> [String]? {
        let desired = snapshot.cache.apps[selection.app]
        let slots = (desired?.assignment.entries ?? []).filter { selection.contains($0.slot) }
        let leaving = snapshot.leaving.filter(selection.contains).sorted()
        if let desired {
            let stopped = desired.stopped(selection).map { service in
                let name = "\(selection.app).\(service.name)"
                let state = desired.override(of: service.name).isStopped ? "is stopped" : "has 0 replicas"
                return "\(name) \(state). To start it: \(desired.commandToStart(service.name))."
            }
            guard !slots.isEmpty || !leaving.isEmpty || !stopped.isEmpty || selection.service == nil else { return nil }
            let volumeProblems = snapshot.volumeProblems(of: desired)
            let containers = slots.filter { desired.app.service(named: $0.slot.service)?.job == nil }
            let replicas = slots.flatMap { id, node -> [String] in
                let blocked = volumeProblems[id].map { waitingForVolumes(id, on: node, problems: $0) }
                if isVerbose {
                    return (blocked ?? describeReplica(id, node, desired, now)) + move(id, node, desired, now)
                }
                if let blocked { return blocked }
                guard needsAttention(id, on: node, in: desired, now: now) else {
                    // Jobs have no summary.
                    return containers.isEmpty ? describeReplica(id, node, desired, now) : []
                }
                let state = describeReplica(id, node, desired, now)
                return Array(state.prefix(1)) + remedy(for: id, on: node) + state.dropFirst()
            }
            let total = containers.isEmpty ? [] : [summary(containers)]
            let losses = AppHistory(of: selection.app, in: snapshot.store).lossWarnings(for: desired)
            let problems =
                serverErrors(desired, now: now) + crashesAfterDeploy(slots, desired, now: now) + losses + stopped
                + refusedHosts() + snapshot.store.hostProblems(on: availableNodes)
                + rollout(desired) + undecodable + outOfMemoryKills(now: now)
            let parts =
                isVerbose
                ? [
                    total, problems, record(desired, now), networks(), placement(desired), replicas,
                    leaving.map(removal),
                ]
                : [problems, replicas, leaving.map(removal), total]
            return parts.flatMap(\.self)
        }
        guard let version = snapshot.cache.versions[selection.app]?.command else { return nil }
        var lines = ["\(by(version)) deleted \(selection.app) at \(time(version.time, now))."]
        if isVerbose { lines += arrival(version, now) }
        return lines + leaving.map(removal)
    }

    private func serverErrors(_ desired: DesiredApp, now: Int64) -> [String] {
        guard let errors = snapshot.serverErrors(of: desired.name) else { return [] }
        let history = AppHistory(of: desired.name, in: snapshot.store)
        let start = errors.failingSince ?? (errors.errors > errors.requests / 4 ? now : nil)
        let deploy = start.flatMap { history.recentDeploy(of: desired, before: $0, nodes: availableNodes) }
        let logs =
            "To list them: \(Remedy("proxy", "logs", desired.name)). For the app's logs: \(Remedy("logs", desired.name))"
        return ["\(errors.summary(of: desired.name)). \(logs)"] + [deploy].compactMap(\.self)
    }

    private func crashesAfterDeploy(
        _ slots: [(slot: ContainerID, node: String)],
        _ desired: DesiredApp,
        now: Int64
    ) -> [String] {
        let isCrashing = slots.contains { id, node in
            snapshot.status(id, on: node).map { hasCrashed($0, id, in: desired, now: now) } ?? false
        }
        guard isCrashing, snapshot.serverErrors(of: desired.name)?.failingSince == nil else { return [] }
        let history = AppHistory(of: desired.name, in: snapshot.store)
        return [history.recentDeploy(of: desired, before: now, nodes: availableNodes)].compactMap(\.self)
    }

    /// Whether a replica is being restarted after a crash, or has just been.
    private func hasCrashed(_ status: ReplicaStatus, _ id: ContainerID, in desired: DesiredApp, now: Int64) -> Bool {
        let isLooping = snapshot.store.get(desired.assignment[id] ?? "", from: Tables.crashLoops)?.contains("\(id)")
        if isLooping == true { return true }
        guard status.restarts > 0, desired.app.service(named: id.service).map(status.hasRecycled) != true else {
            return false
        }
        return status.state == .known(.restarting) || status.startedAt > now - Self.recentRestart
    }

    private func outOfMemoryKills(now: Int64) -> [String] {
        var lines: [String] = []
        for row in snapshot.store.rows(in: Tables.outOfMemoryKills) {
            for (name, kills) in row.value where kills.time > now - Self.recentKill {
                guard let id = ContainerID("\(name).\(selection.replica ?? 0)"), selection.contains(id) else {
                    continue
                }
                let limit = snapshot.cache.apps[id.app]?.app.service(named: id.service)?.resources.memory
                let advice =
                    limit == nil
                    ? "It has no memory limit, so any container on the node may have used up the memory."
                    : "Raise its memory limit, or free memory on the node."
                lines.append(
                    "\(name) ran out of memory on \(row.key) at \(time(kills.time, now)). The kernel has killed "
                        + "\(kills.total) of its processes so far. \(advice) "
                        + "To see the usage: \(Remedy("top"))"
                )
            }
        }
        return lines.sorted()
    }

    private var undecodable: [String] {
        guard let reason = snapshot.cache.undecodable[selection.app] else { return [] }
        return ["This node cannot decode the app's latest record (\(reason)), so it keeps the previous one."]
    }

    private func needsAttention(_ id: ContainerID, on node: String, in desired: DesiredApp, now: Int64) -> Bool {
        guard snapshot.whyStateIsUnknown(on: node) == nil, !desired.isHeld(id),
            let status = snapshot.status(id, on: node)
        else {
            return true
        }
        if desired.app.service(named: id.service)?.job != nil {
            return status.state != .known(.running) && status.state != .known(.stopped)
        }
        if status.state == .known(.restarting), desired.app.service(named: id.service).map(status.hasRecycled) == true {
            return false
        }
        return status.state != .known(.running) || !status.isHealthy || hasCrashed(status, id, in: desired, now: now)
    }

    /// The next step for a replica whose own process is the problem.
    private func remedy(for id: ContainerID, on node: String) -> [String] {
        guard snapshot.whyStateIsUnknown(on: node) == nil, let status = snapshot.status(id, on: node) else { return [] }
        switch status.state {
        case .known(.failed) where !status.isOver: return ["Fix the cause. \(node) keeps trying to start it."]
        case .known(.failed), .known(.restarting):
            return ["Fix the cause and deploy again. Logs: \(Remedy("logs", id))"]
        case .known(.running): return ["Check its logs: \(Remedy("logs", id))"]
        case .known(.stopped): return ["To start it again: \(Remedy("restart", id))"]
        default: return []
        }
    }

    /// Says why each selected service runs where it does.
    private func placement(_ desired: DesiredApp) -> [String] {
        guard selection.replica == nil, snapshot.nodes.count > 1 else { return [] }
        let services = desired.app.services.filter { $0.name == selection.service ?? $0.name }
        let lines = services.compactMap(desired.explainPlacement)
        let groups = Dictionary(grouping: snapshot.nodes.values, by: \.labels.group)
        guard groups.count > 1 else { return lines }
        let group = desired.group
        let members = groups[group]?.map(\.id).sorted().joined(separator: ", ") ?? "no nodes"
        return ["\(selection.app) runs in the group \(group) (\(members))."] + lines
    }

    /// Says which services can connect to each selected service.
    private func networks() -> [String] {
        guard selection.replica == nil else { return [] }
        let topology = NetworkTopology(snapshot.cache)
        let services = topology.apps[selection.app, default: [:]].filter { $0.key == selection.service ?? $0.key }
        return services.sorted { $0.key < $1.key }.map { service, member in
            let name = "\(selection.app).\(service)"
            let networks = member.access.networks.sorted().map {
                topology.internalNetworks.contains($0) ? "\($0) (internal)" : $0
            }
            let place =
                member.access.isOnHost
                ? "the host network"
                : "the network\(networks.count == 1 ? "" : "s") \(networks.joined(separator: ", "))"
            let clients = topology.clients(of: service, in: selection.app).filter {
                requester.covers(app: String($0.prefix { $0 != "." }))
            }
            let scope: String = requester.apps.isEmpty ? "" : " Apps that this login does not cover are not listed."
            let isExposed = snapshot.cache.apps[selection.app]?.app.service(named: service)?.isExposed == true
            let exposure = isExposed ? " Its published ports and URLs can also be reached from other networks." : ""
            let list =
                selection.service == nil && clients.count > 8
                ? "\(clients.count) services. To list them: \(Remedy("why", name, "--verbose"))"
                : clients.joined(separator: ", ")
            return
                "\(name) is on \(place), and can be reached by \(clients.isEmpty ? "no other service" : list).\(scope)\(exposure)"
        }
    }

    /// Lists the app's host names that the proxy routes to an older app instead.
    ///
    /// Such a conflict arises if both apps were created during a network partition, or before deploys checked for it.
    private func refusedHosts() -> [String] {
        ProxyHosts(snapshot.cache.apps.values).refused.filter { $0.app == selection.app }.map { refused in
            let holder: String =
                requester.covers(app: refused.holder) ? "the older app \(refused.holder)" : "an older app"
            return "The proxy routes \(refused.host) to \(holder). Use a different host name."
        }
    }

    /// Describes the progress of the current rollout, and how the last one has failed.
    private func rollout(_ desired: DesiredApp) -> [String] {
        let name = selection.app
        var lines: [String] = []
        if let failure = desired.failure, failure.ending == .rolledBack {
            lines.append("\(name) was rolled back: \(failure.reason).")
        }
        if let stop = desired.release.stop {
            lines.append("A deploy of \(name) has stopped: \(desired.describeStop(stop.failure)).")
        }
        guard let rollout = desired.rollout else { return lines }
        guard !desired.isWaitingForNode(available: availableNodes) else {
            let cancel = rollout.update?.isRollback == true ? "" : " To cancel it: \(Remedy("rollback", name))."
            return lines + ["The rollout continues when a node is back.\(cancel)"]
        }
        let action = rollout.phase.failure?.ending == .rolledBack ? "roll back" : "update"
        let outdated: Int = desired.replicas.count { $0.standing == .outdated }
        let progress = outdated == 0 ? "" : ", with \(count(outdated)) left to \(action)"
        let stages = rollout.stages.keys.sorted().map { service in
            let status = desired.describeStage(of: service) { id in
                desired.assignment[id].flatMap { snapshot.status(id, on: $0) }
            }
            return "\(name).\(service) is \(status)."
        }
        return lines + ["A rollout is in progress\(progress)."] + stages
    }

    private func summary(_ slots: [(slot: ContainerID, node: String)]) -> String {
        let running = slots.filter { snapshot.isRunning($0.slot, on: $0.node) }
        let notReady = running.count { snapshot.status($0.slot, on: $0.node)?.isServing == false }
        let name = selection.description
        let unknown = slots.count { snapshot.whyStateIsUnknown(on: $0.node) != nil }
        if slots.count == 1, unknown == 1 {
            let node = snapshot.node(slots[0].node)
            let fault = node.isAvailable ? node.statusFault?.explanation : nil
            return "\(name): the state of its replica is unknown because \(node.id) \(fault ?? "is unreachable")."
        }
        if unknown == slots.count { return "\(name): the state of its \(count(unknown)) is unknown." }
        let rest = unknown == 0 ? "" : "; the state of \(unknown) is unknown"
        let readiness = notReady == 0 ? "" : ", \(notReady) not ready"
        return "\(name): \(running.count) of \(count(slots.count)) running\(readiness)\(rest)."
    }

    private func count(_ number: Int) -> String { number == 1 ? "1 replica" : "\(number) replicas" }

    // MARK: Latest command

    private func record(_ desired: DesiredApp, _ now: Int64) -> [String] {
        guard let version = snapshot.cache.versions[selection.app]?.command else { return [] }
        let command = desired.command.isEmpty ? "" : " (\(desired.commandText))"
        var lines = ["\(by(version)) accepted the latest command\(command) at \(time(version.time, now))."]
        lines += arrival(version, now)
        for service in desired.release.app.services.map(\.name) where service == selection.service ?? service {
            lines += desired.overrides(of: service, in: desired.release).compactMap { describe($0, of: service, now) }
        }
        if version.origin == snapshot.own {
            let seen = snapshot.store.seen()
            let behind = snapshot.nodes.values.filter {
                $0.id != snapshot.own && $0.isAvailable && (seen[$0.id] ?? .zero) < version.stamp
            }
            if !behind.isEmpty {
                let names = behind.map(\.id).sorted().joined(separator: ", ")
                lines.append("Not yet acknowledged by: \(names).")
            }
        }
        return lines
    }

    private func describe(_ override: Override, of service: String, _ now: Int64) -> String? {
        let action: String? =
            switch override.change {
            case .remove(_, 0): "removed"
            case .scale(_, let count), .remove(_, let count): "scaled to \(count)"
            case .stop: "stopped"
            case .start, .secret: nil
            }
        let (author, seconds) = (override.author.map { " by \($0)" } ?? "", Int64(override.stamp.milliseconds / 1000))
        return action.map { "\(selection.app).\(service) was \($0)\(author) at \(time(seconds, now))." }
    }

    private func arrival(_ version: AppVersion.Write, _ now: Int64) -> [String] {
        guard version.origin != snapshot.own else { return [] }
        guard let arrived = snapshot.cache.arrivals[selection.app] else {
            return ["\(snapshot.own) (the contacted node) already had this change when its daemon started."]
        }
        let delay = arrived - version.time
        let late = delay > 0 ? ", \(RelativeTime.format(.seconds(delay))) later" : ""
        return ["\(snapshot.own) (the contacted node) received this change at \(time(arrived, now))\(late)."]
    }

    private func by(_ version: AppVersion.Write) -> String {
        version.origin == snapshot.own ? "\(version.origin) (the contacted node)" : version.origin
    }

    private func time(_ seconds: Int64, _ now: Int64) -> String {
        // The timestamp comes from another node and can have any value, so guard against overflow.
        let (age, overflows) = now.subtractingReportingOverflow(seconds)
        guard !overflows else { return "an invalid time" }
        guard age >= -ClockCheck.tolerance.components.seconds else {
            let ahead = RelativeTime.format(.seconds(-age))
            return "\(WallClock.rfc3339(seconds)) (\(ahead) in the future, because a node's clock was wrong)"
        }
        let ago = RelativeTime.format(.seconds(max(0, age)))
        return "\(WallClock.rfc3339(seconds)) (\(ago == "now" ? "just now" : "\(ago) ago"))"
    }

    // MARK: Replicas

    private func describeReplica(_ id: ContainerID, _ name: String, _ desired: DesiredApp, _ now: Int64) -> [String] {
        let node = snapshot.node(name)
        let status = snapshot.status(id, on: name)
        guard node.isAvailable else { return [waiting(id, for: node, status, desired)] }
        if let cause = snapshot.whyStateIsUnknown(on: name) {
            let last = status.map { " Last reported: \($0.summary)." } ?? ""
            return ["The state of \(id) is unknown: \(cause).\(last) To see the cause: \(Remedy("cluster", "health"))"]
        }
        if let hold = desired.restore, desired.isHeld(id) {
            return ["\(id) on \(name) is waiting: \(hold.explanation)."]
        }
        if desired.isSuspended(id.service) { return ["\(id) on \(name) is waiting for a deploy or another restore."] }
        if desired.isHeld(id) { return ["\(id) on \(name) is waiting for its dependencies or pre_start steps."] }
        if desired.app.service(named: id.service)?.job != nil, let status {
            let state = status.state == .known(.running) ? "\(status.reason) is in progress" : status.reason
            return ["Job \(id.app).\(id.service) on \(name): \(state)."] + output(status)
        }
        guard let status else {
            return ["\(id) is assigned to \(name), which has not reported its state yet."]
        }
        let start = "\(id) on \(name)"
        guard case .known(let state) = status.state else { return ["\(start): \(status.summary)."] }
        let soFar = status.restarts > 0 ? "; restarted \(times(status.restarts)) so far" : ""
        switch state {
        case .running where !isVerbose:
            guard status.isHealthy else { return health(id, status) }
            let exit = status.exitStatus.map { " It last exited with status \($0)." } ?? ""
            return ["\(start) has just restarted\(soFar).\(exit)"] + output(status)
        case .running:
            let address = status.address.map { ", at \($0)" } ?? ""
            let restarts = status.restarts > 0 ? "; restarted \(times(status.restarts))" : ""
            let digest: String? = desired.replica(id)?.digest
            let image = digest.map { "; image \($0)" } ?? ""
            return ["\(start) has been running since \(time(status.startedAt, now))\(address)\(restarts)\(image)."]
                + health(id, status)
        case .waiting: return ["\(start) has not started yet\(because(status))."]
        case .pulling: return ["\(start) is pulling its image \(image(id, desired))."]
        case .restarting:
            let (wait, overflows) = (status.nextTry ?? 0).subtractingReportingOverflow(now)
            let moment = overflows || wait < 1 ? "soon" : "in \(RelativeTime.format(.seconds(wait)))"
            return ["\(start) will restart \(moment): \(status.reason)\(soFar)."] + output(status)
        case .stopped where status.hasCompleted:
            return ["\(start) has completed, and runs again at the next deploy: \(status.reason)."]
        case .stopped: return ["\(start) is stopped and will not be restarted: \(status.reason)."]
        case .failed: return ["\(start) has failed: \(status.reason)."] + output(status)
        case .creating where status.isRestartInProgress, .starting where status.isRestartInProgress:
            return ["\(start) is restarting\(soFar)."] + output(status)
        case .creating, .starting, .deleting, .removed: return ["\(start) is \(status.summary)."]
        }
    }

    private func health(_ id: ContainerID, _ status: ReplicaStatus) -> [String] {
        let reason = status.healthReason.map { ": \($0)" } ?? ""
        let traffic =
            status.isServing || status.endpoints.isEmpty
            ? ""
            : status.isAnswering
                ? ", so it gets requests only while no replica is healthy" : ", so the proxy sends it no requests"
        switch status.health {
        case nil, .known(.healthy): return []
        case .known(.starting):
            return ["\(id) has not passed its health check yet\(traffic)\(reason)."]
        case .known(.unhealthy): return ["\(id) is unhealthy\(traffic)\(reason)."]
        case .unknown(let health): return ["\(id) is \(health)\(reason)."]
        }
    }

    private func times(_ number: Int) -> String { number == 1 ? "once" : "\(number) times" }

    private func output(_ status: ReplicaStatus) -> [String] {
        guard let lines = status.output, !lines.isEmpty else { return [] }
        return ["Last output:"] + lines.map { "    \($0.withoutRemedies)" }
    }

    private func because(_ status: ReplicaStatus) -> String { status.reason.isEmpty ? "" : ": \(status.reason)" }

    private func image(_ id: ContainerID, _ desired: DesiredApp) -> String {
        ImageReference.shown(desired.replica(id)?.service.image ?? "")
    }

    private func waiting(
        _ id: ContainerID,
        for node: NodeView,
        _ status: ReplicaStatus?,
        _ desired: DesiredApp
    ) -> String {
        let last = status.map { " Last reported: \($0.summary)." } ?? ""
        let leader = desired.networkLeaders[id]
        let tie = leader.map { " It moves only together with \($0). For that replica:" } ?? ""
        let advice =
            switch node.status {
            case .dead, .left, .unknown:
                "\(tie) \(outlook(desired.replica(leader ?? id)?.service, of: id.app, on: node))"
            case .alive, .suspect, .unreachable: ""
            }
        return "\(id) \(absence(of: node)).\(last)\(advice)"
    }

    private func absence(of node: NodeView) -> String {
        snapshot.store.isForgotten(node.id) ? "ran on \(node.id), which was removed" : "is \(node.waitingMessage)"
    }

    /// Explains that a replica is waiting for its volumes. It does not mention rescheduling, because only an operator
    /// can promote another copy.
    private func waitingForVolumes(_ id: ContainerID, on name: String, problems: [String]) -> [String] {
        let node = snapshot.node(name)
        let last = snapshot.status(id, on: name).map { " Last reported: \($0.summary)." } ?? ""
        return (node.isAvailable ? [] : ["\(id) \(absence(of: node)).\(last)"])
            + problems.map { "\(id) is waiting for a volume: \($0)" }
    }

    /// Explains whether and when a replica on a failed node will be rescheduled.
    private func outlook(_ service: Service?, of app: String, on node: NodeView) -> String {
        let forget =
            "If \(node.id) is gone for good, run: \(Remedy("node", "remove", "--gone", "--move-apps", node.id))."
        guard let service else { return forget }
        guard service.volumes.isEmpty else {
            return "It is not rescheduled, because it has volumes (see: \(Remedy("volumes", "list", app)))."
        }
        if service.reasonToStay == nil, service.staysInGroup, let group = snapshot.cache.apps[selection.app]?.group,
            !snapshot.nodes.values.contains(where: { $0.isAvailable && $0.labels.group == group })
        {
            return "It is not rescheduled, because no node of its group (\(group)) is reachable. To run it elsewhere, "
                + "deploy it with \"node\" (x-stellar.node in a Compose file)."
        }
        guard !snapshot.store.isForgotten(node.id) else {
            if service.node == node.id {
                return "To move the replica, remove \"node\" from the app file and deploy again."
            }
            guard !service.isGlobal, let reason = service.reasonToStay else {
                return "The replica is rescheduled if another node has room."
            }
            return
                "It is not rescheduled, because \(reason). To start it on another node, copy those files there and deploy again."
        }
        if let reason = service.reasonToStay { return "It is not rescheduled, because \(reason). \(forget)" }
        guard service.lostAfter > .zero else { return "It is not rescheduled, because lost_after is 0s. \(forget)" }
        let limit = ReschedulePlanner.timeout(service.lostAfter, hasLeft: node.status == .left)
        let needs = service.runsOnce ? "a majority of the nodes is up and one has room" : "another node has room"
        return "It is rescheduled once \(node.id) has been down for \(GoDuration.format(limit)), if \(needs)."
    }

    /// Explains which node a replica was moved from, and why.
    private func move(_ id: ContainerID, _ node: String, _ desired: DesiredApp, _ now: Int64) -> [String] {
        guard let move = desired.moves[id] else { return [] }
        let start = "\(id) moved from \(move.from) to \(node) at \(time(move.since, now))"
        switch move.reason {
        case .lost:
            let stays = move.isOver || desired.app.service(named: id.service)?.onReturn == .keepReplacement
            let since = move.failedSince.map { ": unavailable since \(time($0, now))" } ?? ""
            let version = RevisionIDs(snapshot.store).id(for: move.releaseHash)
            let decision = move.releaseHash.isEmpty ? "" : "; rescheduled by \(move.driver), for version \(version)"
            let back = stays ? "" : " It moves back when \(move.from) recovers."
            return ["\(start), because \(move.from) failed\(since)\(decision).\(back)"]
        case .drained: return ["\(start), because \(move.from) is being drained."]
        case .rebalanced: return ["\(start) to rebalance the cluster."]
        }
    }

    private func removal(_ id: ContainerID) -> String { "\(id) is being removed from \(snapshot.own)." }
}
