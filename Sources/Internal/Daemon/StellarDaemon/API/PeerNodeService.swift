import FoundationEssentials
import StellarAPI
import StellarAgent
import StellarCore
import StellarGossip
import StellarHost
import StellarMonitoring
import StellarPeers
import StellarRPC
import StellarRuntime
import StellarState
import StellarSystem
import SwiftProtobuf

/// Implements the gRPC service `io.stellar.peer.v1.Node`, which runs this node's part of cluster-wide operations.
struct PeerNodeService: Sendable {
    var cluster: ClusterOperations
    var health: HealthService
    var runtime: ContainerRuntime
    /// Stops sending requests to a replica on another node.
    var drain: @Sendable (PeerNodeDrainRequest) async -> Void
    /// Returns the name of the host process that is using a port.
    var holder: @Sendable (PublishedPort) -> String?
    /// Handles another node's lease request, and returns the refused replicas with their current holders.
    var lease: @Sendable ([LeaseClaim], String, MonotonicTime) async -> [ContainerID: String]

    var eviction: Eviction?
    var tunnels: NodeTunnels?
    var meter: ReplicaMeter?
    var history: NodeMeter?
    var hostPaths: HostPathRecords?
    var volumes: VolumeOperations?
    var admissions: Admissions?
    var rotation: AuthorityRotation?

    var service: RPCService {
        RPCService(
            name: StellarMethods.PeerNode.serviceName,
            methods: hostMethods + gossipMethods + storeMethods + accessMethods + volumeMethods
        )
    }

    private var hostMethods: [RPCMethodHandler] {
        [
            .unary(StellarMethods.PeerNode.health) { (request: PeerNodeHealthRequest, _) in
                var response = PeerNodeHealthResponse()
                response.health = await health.health(request.detail)
                return response
            },
            .unary(StellarMethods.PeerNode.drain) { (request: PeerNodeDrainRequest, _) in await drain(request) },
            .unary(StellarMethods.PeerNode.takenPorts) { (request: PeerNodeTakenPortsRequest, _) in
                try await request.response(holder: holder)
            },
            .unary(StellarMethods.PeerNode.findHostPaths) { (request: PeerNodeHostPathsRequest, _) in
                let contents = try await hostPaths?.find(request.paths) ?? [:]
                return PeerNodeHostPathsResponse.with { $0.contents = contents }
            },
            .unary(StellarMethods.PeerNode.memory) { (request: PeerNodeMemoryRequest, _) in
                meter.map { request.response(namespace: $0.namespace) } ?? PeerNodeMemoryResponse()
            },
            .unary(StellarMethods.PeerNode.lease) { (request: PeerNodeLeaseRequest, _) in
                let sent = MonotonicTime(nanoseconds: request.sent)
                let refused = await lease(try request.decoded(), request.node, sent)
                var response = PeerNodeLeaseResponse()
                for (slot, holder) in refused { response.refused[slot.description] = holder }
                return response
            },
            .unary(StellarMethods.PeerNode.usage) { (_: Google_Protobuf_Empty, _) in
                let usages = try await meter?.here() ?? []
                return ReplicaUsageResponse.with { $0.replicas = usages }
            },
            .unary(StellarMethods.PeerNode.history) { (request: MonitorHistoryRequest, _) in
                await history?.history(request) ?? MonitorHistoryResponse()
            },
            .unary(StellarMethods.PeerNode.leave) { (_: Google_Protobuf_Empty, _) in
                try eviction?.begin()
                await cluster.gossip.leave()
            },
            .unary(StellarMethods.PeerNode.images) { (_: Google_Protobuf_Empty, _) in
                var response = PeerNodeImagesResponse()
                response.images = try await runtime.images().map(RuntimeImage.init)
                return response
            },
        ]
    }

    private var gossipMethods: [RPCMethodHandler] {
        [
            .unary(StellarMethods.PeerNode.forget) { (request: PeerNodeForgetRequest, _) in
                try await cluster.forgetHere(request.node)
            },
            .unary(StellarMethods.PeerNode.exchangeTunnels) { (request: PeerNodeTunnel, _) in
                guard let tunnels else {
                    throw StellarError(
                        .failedPrecondition,
                        "\(cluster.own.id) does not use WireGuard; use the same Overlay on all nodes"
                    )
                }
                return try await tunnels.exchange(request)
            },
            .unary(StellarMethods.PeerNode.keys) { (_: Google_Protobuf_Empty, _) in
                var response = PeerNodeKeysResponse()
                response.fingerprints = await cluster.keyring.keys.map(\.fingerprint)
                return response
            },
            .unary(StellarMethods.PeerNode.changeKeys) { (request: PeerNodeChangeKeysRequest, _) in
                try await cluster.keyring.apply(GossipKeyChange(request))
            },
            .unary(StellarMethods.PeerNode.roundTrips) { (_: Google_Protobuf_Empty, _) in
                var response = PeerNodeRoundTripsResponse()
                response.roundTrips = ClusterRoundTrip.all(await cluster.gossip.roundTrips())
                return response
            },
        ]
    }

    private var accessMethods: [RPCMethodHandler] {
        [
            .unary(StellarMethods.PeerNode.waitingHosts) { (_: Google_Protobuf_Empty, _) in
                PeerNodeWaitingHostsResponse.with { $0.hosts = admissions?.waitingHosts() ?? [] }
            },
            .unary(StellarMethods.PeerNode.gossipKeys) { (_: Google_Protobuf_Empty, _) in
                let keys = await cluster.keyring.keys
                return PeerNodeGossipKeysResponse.with {
                    $0.keys = keys.map { Data($0.bytes) }
                    $0.changed = AccessRecords(store: cluster.store).gossipKeyTime ?? 0
                }
            },
            .unary(StellarMethods.PeerNode.checkAddress) { (request: PeerNodeCheckAddressRequest, caller) in
                try await cluster.checkAddress(request, of: caller)
            },
            .unary(StellarMethods.PeerNode.changeAuthority) { (request: PeerNodeChangeAuthorityRequest, _) in
                try await rotation?.apply(request) ?? AccessCredential()
            },
            .unary(StellarMethods.PeerNode.admit) { (request: AccessAdmitRequest, _) in
                try admissions?.admit(request.name, code: request.code)
            },
        ]
    }

    private var volumeMethods: [RPCMethodHandler] {
        guard let volumes else { return [] }
        return [
            .unary(StellarMethods.PeerNode.volumeSizes) { (request: PeerNodeVolumeSizesRequest, _) in
                let sizes = try await volumes.sizes(request)
                return PeerNodeVolumeSizesResponse.with { $0.sizes = sizes }
            }
        ]
    }

    private var storeMethods: [RPCMethodHandler] {
        [
            .unary(StellarMethods.PeerNode.storeStatus) { (_: Google_Protobuf_Empty, _) in
                var response = PeerNodeStoreStatusResponse()
                response.store = cluster.storeHere()
                response.isForked = cluster.store.forkProblem(of: cluster.own.id) != nil
                return response
            },
            .unary(StellarMethods.PeerNode.quarantine) { (_: Google_Protobuf_Empty, _) in
                var response = PeerNodeQuarantineResponse()
                response.writes = cluster.quarantineHere()
                return response
            },
            .unary(StellarMethods.PeerNode.changeQuarantine) { (request: PeerNodeChangeQuarantineRequest, _) in
                try await cluster.changeQuarantineHere(try QuarantineChange(request.change), request.ids)
            },
        ]
    }
}
