import StellarAPI
import StellarCore
import StellarHost
import StellarOrchestrator
import StellarPeers
import StellarPlanning
import StellarRPC
import StellarRPCProtobuf
import StellarState
import StellarSystem
import SwiftProtobuf

/// Implements the gRPC service `stellar.services.cluster.v1.Cluster`.
///
/// An unreachable node is reported in the response. It never fails a call, or delays it for longer than
/// ``ClusterOperations/limit``.
struct ClusterService: Sendable {
    var cluster: ClusterOperations
    var health: HealthService
    /// The source of the volumes' health; nil reports only the nodes.
    var cache: LiveAppCache?
    var tunnels: NodeTunnels?
    /// Whether the cluster uses the overlay `routes` although nobody chose that.
    var isUnencryptedByDefault: Bool = false
    var orchestrator: OrchestratorContext?
    /// Additional methods that depend on the orchestrator.
    var others: [RPCMethodHandler] = []

    var service: RPCService {
        RPCService(
            name: StellarMethods.Cluster.serviceName,
            methods: nodeMethods + membershipMethods + storeMethods
                + quarantineMethods + others
        )
    }

    private var nodeMethods: [RPCMethodHandler] {
        [
            .unary(StellarMethods.Cluster.nodes) { (_: ClusterNodesRequest, _) in
                var response = ClusterNodesResponse()
                let relays = await tunnels?.relays ?? [:]
                response.nodes = await cluster.nodesIncludingUnseen().map { message($0, relay: relays[$0.id]) }
                return response
            },
            .unary(StellarMethods.Cluster.health) { (request: ClusterHealthRequest, _) in
                var response = ClusterHealthResponse()
                var operations = cluster
                if request.detail == .disk { operations.limit = .seconds(120) }
                let results = await operations.everywhere(cluster.nodesIncludingUnseen()) {
                    await health.health(request.detail)
                } there: {
                    try await $0.health(request.detail)
                }
                let relays = await tunnels?.relays ?? [:]
                response.nodes = results.map { result in
                    var item = ClusterNodeHealth()
                    item.node = message(result.observed, relay: relays[result.node.id])
                    if let health = result.value { item.health = health }
                    return item
                }
                if let cache, request.detail != .host {
                    let volumes = VolumesView(cache: cache, nodes: results.map(\.node), now: cluster.clock.unixSeconds)
                        .health
                    response.problems = volumes.problems
                    response.warnings = volumes.warnings
                    response.warnings += cache.current.apps.flatMap {
                        AppHistory(of: $0.key, in: cache.store).lossWarnings(for: $0.value)
                    }.sorted()
                    response.problems += cache.current.apps.values.compactMap { $0.restore?.explanation }.sorted()
                    response.problems += cluster.store.awaitedSites.map(\.explanation)
                    if cluster.store.isRehearsal {
                        response.backups = "This cluster is a rehearsal, and makes no backups."
                    }
                    if cache.hasVolumesWithoutBackups { response.warnings.append(BackupStatus.absenceWarning) }
                    if let backups = BackupStatus(in: cluster.store) {
                        let now = cluster.clock.unixSeconds
                        response.backups = backups.summary(now: now)
                        if let problem = backups.problem(now: now) {
                            response.problems.append("\(problem) See: \(Remedy("backups", "list"))")
                        }
                    }
                }
                if isUnencryptedByDefault, results.count > 1, request.detail != .host {
                    response.warnings.append(Self.unencryptedWarning)
                }
                return response
            },
        ]
    }

    private static let unencryptedWarning: String = """
        Traffic between nodes is not encrypted, so others on their network can read requests and cookies. To encrypt \
        it, run \(Remedy("cluster", "encrypt")), or install wireguard-tools and set "Overlay": "wireguard" on every node. \
        To accept it, set "Overlay": "routes" on every node.
        """

    private func message(_ node: NodeView, relay: String?) -> ClusterNode {
        var message = node.message(now: WallClock.now())
        if node.isReachable {
            message.connection = relay.map { "via \($0)" } ?? "direct"
            message.relay = relay ?? ""
        }
        message.scheduling = cluster.store.schedule(of: node.id)?.rawValue ?? ""
        if let capacity = cluster.store.capacity(of: node.id) {
            message.capacity.platform = capacity.platform
            message.capacity.cpuMillis = capacity.cpuMillis
            message.capacity.memory = capacity.memory
        }
        if let addresses = cluster.store.addresses(of: node.id) {
            message.publicAddresses = addresses.public
            message.localAddresses = addresses.local
            message.apiPort = UInt32(addresses.apiPort)
        }
        return message
    }

    private var membershipMethods: [RPCMethodHandler] {
        [
            .unary(StellarMethods.Cluster.evict) { (request: ClusterEvictRequest, _) in
                try await cluster.evict(request.node)
            },
            .unary(StellarMethods.Cluster.forget.name) {
                (request: ClusterForgetRequest, call: RPCServerCall) -> ClusterForgetResponse in
                var response = ClusterForgetResponse()
                response.nodes = try await withStatus {
                    try call.accept(request)
                    return try await cluster.forget(request.node).map(ClusterNodeOutcome.init)
                }
                // Only now does the removed node no longer count.
                await orchestrator?.warnIfInMinority(call)
                return response
            },
            .unary(StellarMethods.Cluster.peers) { (_: ClusterPeersRequest, _) in
                var response = ClusterPeersResponse()
                let nodes = await cluster.nodes()
                response.peers = await cluster.gossip.peers().map { peer in
                    peer.message(nodes: nodes, now: WallClock.now())
                }
                return response
            },
            .unary(StellarMethods.Cluster.roundTrips) { (_: ClusterRoundTripsRequest, _) in
                var response = ClusterRoundTripsResponse()
                response.rows = await cluster.roundTrips().compactMap(ClusterRoundTripRow.init)
                return response
            },
        ]
    }

    private var storeMethods: [RPCMethodHandler] {
        [
            .unary(StellarMethods.Cluster.status) { (_: ClusterStatusRequest, _) in
                var response = ClusterStatusResponse()
                response.nodes = await cluster.status(now: WallClock.now())
                return response
            },
            .unary(StellarMethods.Cluster.converge) { (_: ClusterConvergeRequest, _) in
                var response = ClusterConvergeResponse()
                response.nodes = await cluster.converge(limit: ClusterOperations.convergeLimit)
                return response
            },
        ]
    }

    private var quarantineMethods: [RPCMethodHandler] {
        [
            .unary(StellarMethods.Cluster.quarantine) { (_: ClusterQuarantineRequest, _) in
                let (writes, outcomes) = await cluster.quarantine()
                var response = ClusterQuarantineResponse()
                response.writes = writes
                response.nodes = outcomes.map(ClusterNodeOutcome.init)
                return response
            },
            .unary(StellarMethods.Cluster.changeQuarantine) { (request: ClusterChangeQuarantineRequest, _) in
                let change = try QuarantineChange(request.change)
                let (writes, outcomes) = try await cluster.changeQuarantine(change, request.writes)
                var response = ClusterChangeQuarantineResponse()
                response.writes = writes
                response.nodes = outcomes.map(ClusterNodeOutcome.init)
                return response
            },
        ]
    }

}
