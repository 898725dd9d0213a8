import StellarAPI
import StellarCore
import StellarHost
import StellarPeers
import StellarPlanning
import StellarProxy
import StellarState
import StellarStore
import SwiftProtobuf

/// Makes a deploy wait until nodes route the app's URLs, published ports and service addresses to its replicas.
///
/// Nodes otherwise learn of the app and its replicas by gossip, which can be slower than the user's first request.
struct RouteConfirmation: Sendable {
    var cluster: ClusterOperations
    var cache: LiveAppCache
    var directory: ServiceDirectory
    var ports: NodePorts
    var addresses: ServiceAddresses
    var proxy: NodeProxy

    /// Sends the app's records and replica statuses to `nodes`, and waits for their firewalls and proxies.
    ///
    /// - Returns: The error of each node that did not confirm.
    func confirm(_ desired: DesiredApp, on nodes: [NodeView]) async -> [String: StellarError] {
        guard let records = cache.store.records(of: desired.app.name)?.messages else { return [:] }
        let statuses = desired.assignment.entries.compactMap {
            cache.store.entry(NestedKey($0.node, $0.slot), in: Tables.replicas)
        }
        // The statuses of a large app do not fit into one request.
        let room = max(RequestCheck.maximumRepetitions - records.count, 1)
        let requests = stride(from: 0, through: statuses.count, by: room).map { start in
            var request = PeerAppApplyRequest()
            request.records = records + statuses.dropFirst(start).prefix(room).map { PeerAppRecord($0) }
            return request
        }
        let results = await cluster.everywhere(nodes) {
            for request in requests { try await install(request) }
        } withClient: { client in
            for request in requests { try await client.peerApps.confirmRoutes(request) }
        }
        return results.reduce(into: [:]) { errors, outcome in
            if case .failure(let error) = outcome.result { errors[outcome.node.id] = StellarError(of: error) }
        }
    }

    /// Stores the records of a request, and updates this node's firewall and proxy to match.
    func install(_ request: PeerAppApplyRequest) async throws {
        let entries = request.records.map(\.entry)
        let statuses = entries.filter { Tables.replicas.key(of: $0) != nil }
        let others = request.records.filter { Tables.replicas.key(of: $0.entry) == nil }
        guard let records = AppRecords(others) else {
            throw StellarError(.invalidArgument, "invalid request: the first record must be an app version")
        }
        let missing = (records.entries + statuses).filter { cache.store.entry($0.key.bucket, $0.key.key) != $0 }
        if !missing.isEmpty { try await receive(missing) }
        cache.refresh(records.app)
        directory.setUntested(in: cache.received.apps[records.app], of: records.app)
        for key in statuses.compactMap(Tables.replicas.key) { directory.reload(key.child, on: key.parent) }
        await ports.update()
        try await addresses.update()
        try await addresses.members.update()
        guard let app = cache.received.apps[records.app]?.app else { return }
        if app.services.contains(where: { !$0.ports.isEmpty }), let failure = await ports.failure {
            throw StellarError(.failedPrecondition, failure)
        }
        if app.hasHost { try await proxy.confirmRoutes() }
    }

    /// Saves entries if possible. For routing, it is enough that the store keeps them in memory.
    private func receive(_ entries: [StoreEntry]) async throws {
        do {
            try await cache.store.take(entries)
        } catch {
            let received = cache.store.received
            for entry in entries {
                guard let held = received.entry(entry.key.bucket, entry.key.key), !entry.supersedes(held) else {
                    throw error
                }
            }
        }
    }
}
