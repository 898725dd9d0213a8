package import StellarAPI
package import StellarCore
import StellarGossip
import StellarRPC
package import StellarState
package import StellarStore
package import StellarSystem
import SwiftProtobuf

/// Runs operations across the cluster: locally on this node and by RPC on the others, with a result for each node.
package struct ClusterOperations: Sendable {
    package var own: Node
    package var gossip: any GossipBackend
    package var keyring: KeyringKeeper
    package var store: ReplicatedStore
    package var clients: NodeClients
    package var clock = HostClock.system
    /// The timeout for each node's response.
    package var limit = NodeClients.responseLimit

    package init(
        own: Node,
        gossip: any GossipBackend,
        keyring: KeyringKeeper,
        store: ReplicatedStore,
        clients: NodeClients,
        clock: HostClock = HostClock.system,
        limit: Duration = NodeClients.responseLimit
    ) {
        self.own = own
        self.gossip = gossip
        self.keyring = keyring
        self.store = store
        self.clients = clients
        self.clock = clock
        self.limit = limit
    }

    /// All nodes that gossip knows, this one first.
    package func nodes() async -> [NodeView] { store.labeled(NodeView.all(await gossip.members(), own: own)) }

    /// ``nodes()``, followed by the nodes that only the store knows. Gossip does not tell a newcomer about nodes that are down.
    package func nodesIncludingUnseen() async -> [NodeView] {
        let seen = await nodes()
        let removed = store.keys(in: Tables.removedNodes)
        return seen + store.unseenNodes(besides: seen).filter { !removed.contains($0.id) }.map(\.presumedDead)
    }

    /// The nodes that a complete answer needs: all that have not been removed, even if their daemon has stopped.
    package func members() async -> [NodeView] {
        await nodesIncludingUnseen().filter { $0.belongs || store.capacity(of: $0.id) != nil }
    }

    /// Runs `here` on this node, and `there` concurrently on all other reachable nodes.
    ///
    /// - Parameter nodes: The nodes to include, or nil for all nodes.
    /// - Returns: One result per node, in the same order.
    package func everywhere<Value: Sendable>(
        _ nodes: [NodeView]? = nil,
        here: () async throws -> Value,
        there: @escaping @Sendable (APIClient.PeerNode) async throws -> Value
    ) async -> [NodeResult<Value>] {
        await everywhere(nodes, here: here, withClient: { try await there($0.peerNode) })
    }

    /// Runs an operation on several nodes, with access to all of their services.
    package func everywhere<Value: Sendable>(
        _ nodes: [NodeView]? = nil,
        here: () async throws -> Value,
        withClient call: @escaping @Sendable (APIClient) async throws -> Value
    ) async -> [NodeResult<Value>] {
        let all = if let nodes { nodes } else { await self.nodes() }
        async let called = clients.call(all.filter(\.isReachable), limit: limit, call)
        var results: [String: Result<Value, RPCError>] = [:]
        if all.contains(where: \.isSelf) {
            do {
                results[own.id] = .success(try await here())
            } catch {
                results[own.id] = .failure(RPCError(of: error))
            }
        }
        for (node, result) in await called { results[node.id] = result }
        return all.map { NodeResult(node: $0, result: results[$0.id]) }
    }

    // MARK: Forgetting a node

    /// Makes another node leave the cluster and stop, so that it can be forgotten.
    package func evict(_ name: String) async throws {
        guard let node = await nodes().first(where: { $0.id == name }) else {
            throw StellarError(.notFound, "node \(name) not found")
        }
        guard !node.isSelf else {
            throw StellarError(.failedPrecondition, "\(name) cannot evict itself; call another node")
        }
        let results = await everywhere([node], here: {}, there: { try await $0.leave() })
        if let failure = results.firstFailure() { throw StellarError(.unavailable, "\(failure)") }
    }

    package func forgetHere(_ name: String) async throws {
        guard name != own.id else {
            throw StellarError(
                .failedPrecondition,
                "\(name) cannot forget itself; run the command on another node"
            )
        }
        do {
            try await gossip.forget(name)
        } catch  where StellarError(of: error).code == .notFound && store.absentMembers.contains(name) {
            // Gossip no longer knows the node, but the store is still waiting for it.
        }
        store.forget(name)
    }

    package func forget(_ name: String) async throws -> [NodeOutcome] {
        guard !name.isEmpty else { throw StellarError(.invalidArgument, "specify the node to forget") }
        let others = await nodes().filter { $0.id != name }
        // If the node is alive here, or is this one, no node forgets it.
        let here = try await Self.isKnown { try await forgetHere(name) }
        let shares = await everywhere(others) {
            here
        } there: { client in
            try await Self.isKnown { try await client.forget(name) }
        }
        // After all nodes restarted, only the store knows it.
        guard try await release(name, isMember: shares.contains { $0.value == true }) else {
            throw StellarError(.notFound, "node \(name) not found")
        }
        // A node that is down learns of this from the store when it comes back (``ForgottenNodes``).
        return shares.outcomes().filter { $0.state != .dead && $0.state != .withoutAPI }
    }

    /// Runs `forget`, and returns whether gossip knew the node.
    private static func isKnown(_ forget: () async throws -> Void) async throws -> Bool {
        do {
            try await forget()
            return true
        } catch  where StellarError(of: error).code == .notFound {
            return false
        }
    }

    /// Deletes a node's subnet claim and all of its status records. The tombstones tell nodes that are currently down
    /// that it was forgotten, even if it never reported anything.
    ///
    /// - Returns: Whether the node existed.
    private func release(_ name: String, isMember: Bool) async throws -> Bool {
        var deletes = Set(store.deletesOfRecords(ownedBy: name))
        if isMember { deletes.insert(Tables.nodeInfo.delete(name)) }
        guard !deletes.isEmpty else { return false }
        try await store.write(deletes.sorted { $0.key < $1.key })
        return true
    }

    // MARK: Keys

    /// The keyrings of those nodes that respond.
    package func keyrings(of nodes: [NodeView]) async -> [KeyRotation.Ring] {
        let results = await everywhere(nodes) {
            await keyring.keys.map(\.fingerprint)
        } there: {
            try await $0.keys()
        }
        return results.compactMap { result in
            result.value.map { KeyRotation.Ring(node: result.node.id, fingerprints: $0) }
        }
    }

    /// Changes the keyrings of those nodes that are reachable, unless that would disconnect one of them.
    @discardableResult
    package func changeKey(_ change: GossipKeyChange, of nodes: [NodeView]) async throws -> [NodeOutcome] {
        let rings = await keyrings(of: nodes)
        if let objection = KeyRotation.objection(to: change.change, change.fingerprint, rings) { throw objection }
        try await keyring.apply(change)
        return await everywhere(nodes, here: {}, there: { try await $0.changeKeys(change.request) }).outcomes()
    }

    // MARK: Round trips

    /// Returns the round-trip times that each node measured, keyed by the name of the other node.
    package func roundTrips() async -> [NodeResult<[String: Duration]>] {
        await everywhere {
            await gossip.roundTrips()
        } there: {
            Dictionary(try await $0.roundTrips().map { ($0.node, $0.roundTrip.duration) }, uniquingKeysWith: { $1 })
        }
    }
}
