import StellarAPI
import StellarCore
import StellarState
import StellarStore
import SwiftProtobuf

/// Makes a deploy wait until every reachable node forwards the app's published ports.
///
/// Nodes otherwise learn of the app and its replicas by gossip, which can be slower than the user's first request.
struct PortConfirmation: Sendable {
    var cluster: ClusterOperations
    var cache: LiveAppCache
    var directory: ServiceDirectory
    var ports: NodePorts

    /// Sends the app's records and replica statuses to the reachable nodes, and waits for their firewalls.
    ///
    /// - Returns: A warning for each node that did not confirm.
    func confirm(_ desired: DesiredApp) async -> [String] {
        let services = Set(desired.app.services.filter { !$0.ports.isEmpty }.map(\.name))
        guard !services.isEmpty, let records = cache.store.records(of: desired.app.name)?.messages else { return [] }
        let statuses = desired.assignment.entries.filter { services.contains($0.slot.service) }.compactMap {
            cache.store.entry(NestedKey($0.node, $0.slot), in: Tables.replicas)
        }
        // The statuses of a large app do not fit into one request.
        let room = max(RequestCheck.maximumRepetitions - records.count, 1)
        let requests = stride(from: 0, through: statuses.count, by: room).map { start in
            var request = PeerAppApplyRequest()
            request.records = records + statuses.dropFirst(start).prefix(room).map { PeerAppRecord($0) }
            return request
        }
        let results = await cluster.everywhere(cluster.nodes().filter(\.isAvailable)) {
            for request in requests { try await publish(request) }
        } withClient: { client in
            for request in requests { try await client.peerApps.publishPorts(request) }
        }
        return results.compactMap { outcome in
            guard case .failure(let error) = outcome.result else { return nil }
            return "\(outcome.node.id): the published ports may not work on this node yet: \(Cause(of: error).message)"
        }
    }

    /// Stores the records of a request, and updates this node's firewall to match.
    func publish(_ request: PeerAppApplyRequest) async throws {
        let entries = request.records.map(\.entry)
        let statuses = entries.filter { Tables.replicas.key(of: $0) != nil }
        let others = request.records.filter { Tables.replicas.key(of: $0.entry) == nil }
        guard let records = AppRecords(others) else {
            throw Cause(.invalidArgument, "invalid request: the first record must be an app version")
        }
        let missing = (records.entries + statuses).filter { cache.store.entry($0.key.bucket, $0.key.key) != $0 }
        if !missing.isEmpty { try await cache.store.take(missing) }
        cache.refresh(records.app)
        for key in statuses.compactMap(Tables.replicas.key) { directory.reload(key.child, on: key.parent) }
        await ports.update()
        if let failure = await ports.failure { throw Cause(.unavailable, failure) }
    }
}
