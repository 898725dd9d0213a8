package import StellarAPI
import StellarCore
import SwiftProtobuf

/// What depends on a node, apart from the replicas and volumes that a drain moves.
public struct NodeRemovalPlan: Sendable, Hashable {
    /// The reasons not to remove the node yet, each with a remedy. They are about domains, standby copies and relays.
    public var obstacles: [String]
    /// The volumes that may need a new standby copy. The removal waits for these copies.
    public var standbyVolumes: [String]
    /// The hidden nodes that could be cut off without the node.
    public var strandedNodes: [String]
}

/// The choices that are flags of `sctl node remove`.
public struct NodeRemovalOptions: Sendable, Hashable {
    /// The node is down and will not come back, so nothing is moved first. Replicas with volumes on it keep waiting.
    public var isGone = false
    /// Ignores the ``NodeRemovalPlan``. With ``isGone``, revokes the node's key even if the node is running.
    public var isForced = false
    /// Redeploys the apps that still have replicas on the node, and unpins their services from it. Replicas with volumes do
    /// not move. With ``isGone``, this also works for a node that is already removed.
    public var movesApps = false

    /// Creates the options for a node that is running.
    public init() {}
}

/// The result of a node's removal.
public struct NodeRemovalResult: Sendable {
    /// Whether this call revoked the node's key. The machine still has the cluster's CA key until `sctl cluster rotate`.
    public var didRevokeKey: Bool
    /// The error of a step after the removal: an app did not move, or another node was not told. Repeat the call to retry.
    public var followUpError: (any Error)?
}

extension ClusterClient {
    /// How long to wait for a removed node to be declared dead. This takes at most 25 seconds in a small cluster.
    private static let departureTimeout = Duration.seconds(90)

    /// Returns what would stop or delay the removal of a running node. This changes nothing, and needs the `admin` role.
    public func plan(removingNode name: String) async throws -> NodeRemovalPlan {
        let nodes = try await members()
        guard let node = nodes.first(where: { $0.id == name }) else { throw Self.noSuchNode(name) }
        let check = try await call { try await $0.cluster.checkRemoval(.with { $0.node = name }) }
        let stranded = nodes.stranded(without: node)
        var plan = NodeRemovalPlan(
            obstacles: check.obstacles,
            standbyVolumes: check.standbyVolumes,
            strandedNodes: stranded
        )
        guard let list = stranded.nonEmpty?.joined(separator: ", ") else { return plan }
        plan.obstacles.append(
            nodes.hasPublicNode(besides: node)
                ? "hidden nodes that are offline (\(list)) may know no public node but \(name); "
                    + "wait until they are back, or reconnect them afterwards with: \(Remedy("node", "add", "USER@HOST"))"
                : "\(name) is the last node that can relay traffic to \(list); add another node with a public address first"
        )
        return plan
    }

    /// Removes a node from the cluster permanently, as `sctl node remove` does. It never deletes data.
    ///
    /// This checks ``plan(removingNode:)``, drains the node with its volumes, stops its daemon and revokes its key. It needs the
    /// `admin` role, and a connection to another node.
    ///
    /// - Parameters:
    ///   - name: The node's name.
    ///   - options: Whether the node is gone, and which checks to skip.
    ///   - progress: Receives the progress.
    ///   - stop: Stops Stellar on the drained node, for example over SSH. By default, its daemon is asked to stop, and its proxy
    ///     and firewall rules stay until the machine restarts.
    /// - Returns: The result. Check its ``NodeRemovalResult/followUpError``.
    /// - Throws: ``NodeError`` if the node cannot be removed yet, and `StellarError` for other problems. A node that was drained
    ///   stays drained.
    public func removeNode(
        _ name: String,
        options: NodeRemovalOptions = NodeRemovalOptions(),
        progress: @escaping NodeProgressHandler = { _ in },
        stop: (() async throws -> Void)? = nil
    ) async throws -> NodeRemovalResult {
        let nodes = try await members()
        let node = nodes.first { $0.id == name }
        guard nodes.first?.id != name, await connection.localNode != name else {
            let problem = "\(name) cannot remove itself; nothing was changed"
            throw NodeError(.blocked, [problem], advice: ["Run this command on another node."])
        }
        if !options.isGone {
            guard let node else { throw Self.noSuchNode(name) }
            try await retire(node, isForced: options.isForced, progress: progress, stop: stop)
        } else if let node, node.nodeStatus != .dead, node.nodeStatus != .left, !options.isForced {
            let problem = "\(name) is \(node.status); remove it without --gone, or wait until it is down"
            throw NodeError(.blocked, [problem], advice: ["If the machine was stolen, add --force --rotate."])
        }

        var result = NodeRemovalResult(didRevokeKey: try await revokeKey(of: name, progress: progress))
        let isLeaving = result.didRevokeKey || !options.isGone
        let outcomes = try await forget(name, isLeaving: isLeaving, movesApps: options.movesApps)
        await progress(.removed)
        if options.isGone { await reportVolumes(on: name, progress: progress) }
        do {
            if options.movesApps { try await redeployApps(without: name, progress: progress) }
            // Nodes that have not noticed the departure yet learn of it from the store.
            if !isLeaving { try outcomes.failUnlessAll("\(name) was removed") }
        } catch { result.followUpError = error }
        if options.isGone { await reportReplicas(on: name, progress: progress) }
        if let node, let list = nodes.stranded(without: node).nonEmpty?.joined(separator: ", ") {
            await progress(.message("Without \(name), \(list) may be cut off."))
            if !nodes.hasPublicNode(besides: node) {
                await progress(.message("No public node is up. Add one with: \(Remedy("node", "add", "USER@HOST"))"))
            }
            await progress(
                .message(
                    "If a site does not reconnect, run this for one of its nodes: \(Remedy("node", "add", "USER@HOST"))"
                )
            )
        }
        return result
    }

    /// Returns all nodes, starting with the connected one. Throws if that node is leaving the cluster.
    package func members() async throws -> [ClusterNode] {
        let nodes: [ClusterNode] = try await query { try await $0.cluster.nodes() }
        guard nodes.first?.nodeStatus == .left else { return nodes }
        throw NodeError(.unreachable, ["the contacted node is leaving the cluster; run this on another node"])
    }

    private static func noSuchNode(_ name: String) -> StellarError {
        StellarError(.notFound, "there is no node \(name); see: \(Remedy("node", "list"))")
    }

    // MARK: Emptying the node

    /// Moves everything off the node, and makes it leave the cluster.
    private func retire(
        _ node: ClusterNode,
        isForced: Bool,
        progress: @escaping NodeProgressHandler,
        stop: (() async throws -> Void)?
    ) async throws {
        let name = node.id
        if stop == nil, node.nodeStatus != .alive {
            guard node.nodeStatus == .left, try await replicas(on: name).allSatisfy(\.global) else {
                throw NodeError(
                    .unreachable,
                    ["\(name) cannot be drained, because its status is \(node.status)"],
                    advice: ["If the server is gone for good, run: \(Remedy("node", "remove", "--gone", name))"]
                )
            }
        }
        let isUp = node.nodeStatus == .alive || node.nodeStatus == .suspect
        let plan = isUp && !isForced ? try await plan(removingNode: name) : nil
        if let obstacles = plan?.obstacles.nonEmpty {
            throw NodeError(
                .blocked,
                obstacles,
                advice: ["Nothing was changed. To remove \(name) anyway, add --force."]
            )
        }
        if node.nodeStatus == .alive { try await drainNode(name, movingVolumes: true, progress: progress) }
        if let volumes = try await primaries(on: name).filter({ !$0.global }).map(\.id).nonEmpty {
            throw NodeError(
                .blocked,
                ["\(name) still has the volumes \(volumes.joined(separator: ", "))"],
                advice: [
                    "Move each with \(Remedy("volumes", "move")), or delete it with \(Remedy("volumes", "delete")). Then try again."
                ]
            )
        }
        try await waitForCopies(of: plan?.standbyVolumes ?? [], leaving: name, progress: progress)
        if let stop { return try await stop() }
        guard node.nodeStatus == .alive else { return }
        try await call(timeout: Self.queryTimeout) { api in
            // Unless it knows that it is drained, it may take over the other nodes' replicas while it stops.
            guard try await api.cluster.converge().contains(name) else {
                throw NodeError(.unreachable, ["\(name) has not received the latest changes; try again"])
            }
            try await api.cluster.evict(.with { $0.node = name })
        }
    }

    /// Waits until the drained node no longer has the only copy of any of the volumes.
    private func waitForCopies(of volumes: [String], leaving node: String, progress: NodeProgressHandler) async throws {
        let end = ContinuousClock.now + Self.defaultDrainTimeout
        for volume in volumes {
            await progress(.message("waiting for a standby copy of \(volume) on another node"))
            while try await hasOnlyCopy(of: volume, on: node) {
                guard ContinuousClock.now < end else {
                    throw NodeError(
                        .unfinished,
                        ["\(node) still has the only standby copy of \(volume); see: \(Remedy("cluster", "health"))"],
                        advice: ["The node stays drained. Try again later, or add --force."]
                    )
                }
                try await Task.sleep(for: .seconds(1))
            }
        }
    }

    private func hasOnlyCopy(of volume: String, on node: String) async throws -> Bool {
        let down = try await members().filter { $0.id != node && $0.nodeStatus != .alive }.map(\.id)
        let list = try await query { try await $0.volumes.list(.with { $0.names = [volume] }) }
        let copies = list.volumes.filter { $0.id == volume && $0.role == .copy }
        return Set(copies.map(\.node)).subtracting(down) == [node]
    }

    // MARK: Updating the cluster

    /// Returns false if there is no key to revoke, because the cluster does not know the node.
    private func revokeKey(of node: String, progress: NodeProgressHandler) async throws -> Bool {
        do {
            try await call(timeout: Self.queryTimeout) { try await $0.access.removeNode(node) }
        } catch let error as StellarError where error.code == .notFound { return false }
        await progress(.message("Removed node \(node). The other nodes now reject it and use a new gossip key."))
        return true
    }

    /// - Parameter isLeaving: Whether the node was just stopped or locked out, and may not have been declared down yet.
    private func forget(_ node: String, isLeaving: Bool, movesApps: Bool) async throws -> [ClusterNodeOutcome] {
        let end = ContinuousClock.now + Self.departureTimeout
        while true {
            do {
                return try await call(timeout: Self.queryTimeout) { try await $0.cluster.forget(node) }
            } catch let error as StellarError where error.code == .notFound && (isLeaving || movesApps) {
                if !isLeaving, try await apps(on: node).isEmpty { throw error }
                return []
            } catch let error as StellarError
                where error.code == .failedPrecondition && isLeaving && ContinuousClock.now < end
            {
                try await Task.sleep(for: .seconds(1))
            }
        }
    }

    private func apps(on node: String) async throws -> [String] {
        try await query { try await $0.application.list() }.filter { $0.replicas.contains { $0.node == node } }.map(
            \.name
        )
    }

    /// Lists the recovery options for a node's volumes, which forgetting the node does not change.
    private func reportVolumes(on node: String, progress: NodeProgressHandler) async {
        let list = try? await query { try await $0.volumes.list(.with { $0.node = node }) }
        let unknown = "cannot check whether \(node) has volumes (see: \(Remedy("volumes", "list", "--all-apps")))"
        for problem in list?.problems ?? [unknown] { await progress(.message(problem)) }
    }

    /// Lists the replicas of a removed node that will not start elsewhere by themselves.
    private func reportReplicas(on node: String, progress: NodeProgressHandler) async {
        // The node is removed already, so a failure here must not fail the removal.
        for replica in (try? await replicas(on: node)) ?? [] where replica.target.isEmpty && !replica.global {
            guard let reason = replica.staysBecause.nonEmpty ?? replica.status.nonEmpty else { continue }
            await progress(.warning("\(replica.id) stays down: \(reason) (see: \(Remedy("why", replica.id)))"))
        }
    }

    /// Redeploys each app that has replicas on the node. If one app fails, or somebody has just deployed it, the
    /// others are still moved.
    private func redeployApps(without node: String, progress: NodeProgressHandler) async throws {
        var failures: [String] = []
        for name in try await apps(on: node) {
            do {
                let current: (app: App, version: Int) = try await definition(of: name)
                var app: App = current.app
                for (index, service) in app.services.enumerated() where service.node == node {
                    app.services[index].node = nil
                    await progress(.message("\(name).\(service.name): no longer pinned to a node"))
                }
                var request = ApplicationCreateRequest(app)
                request.keepImages = true
                request.expectedVersion = UInt32(current.version)
                try await call { api in
                    try await api.application.create(request) { update in
                        guard !update.message.isEmpty else { return }
                        await progress(.message((update.replica.isEmpty ? "" : "\(update.replica): ") + update.message))
                    }
                }
                await progress(.message("\(name): redeployed without \(node)"))
            } catch let error as StellarError {
                failures.append("\(name): \(error.message)")
            }
        }
        guard !failures.isEmpty else { return }
        let advice =
            "the other apps were moved; to retry these, run: \(Remedy("node", "remove", "--gone", "--move-apps", node))"
        throw NodeError(.unfinished, failures + [advice])
    }
}

extension [ClusterNode] {
    /// The nodes that could be cut off if `relay` is removed.
    package func stranded(without relay: ClusterNode) -> [String] {
        let isLast = !hasPublicNode(besides: relay)
        let isPublicRelay = relay.hasTunnelAddress && !relay.publicAddresses.isEmpty
        return filter { other in
            if isLast, other.relay == relay.id { return true }
            guard isPublicRelay, other.publicAddresses.isEmpty else { return false }
            // A node that is offline may not have heard of the other public nodes.
            return isLast || other.nodeStatus != .alive
        }.map(\.id)
    }

    fileprivate func hasPublicNode(besides node: ClusterNode) -> Bool {
        contains { $0.id != node.id && $0.nodeStatus == .alive && !$0.publicAddresses.isEmpty }
    }
}
