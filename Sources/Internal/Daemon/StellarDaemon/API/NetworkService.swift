import StellarAPI
import StellarCore
import StellarHost
import StellarNet
import StellarPlanning
import StellarProxy
import StellarRPC
import StellarState
import SwiftProtobuf

/// Implements the gRPC service `stellar.services.network.v1.Network`.
struct NetworkService: Sendable {
    var addresses: IPAllocator
    var network: NodeNetwork
    var traffic: NodeTraffic

    var service: RPCService {
        RPCService(
            name: StellarMethods.Network.serviceName,
            methods: addressMethods + [overviewMethod, portMethod]
        )
    }

    /// The methods that `stellar-cni-ipam` calls.
    private var addressMethods: [RPCMethodHandler] {
        [
            .unary(StellarMethods.Network.getSubnet) { (request: NetworkGetSubnetRequest, _) in
                var response = NetworkGetSubnetResponse()
                guard let subnet = await network.knownSubnet(of: request.node) else {
                    throw RPCError(.notFound, "node \"\(request.node)\" has no subnet")
                }
                response.subnetCidr = subnet.description
                return response
            },
            .unary(StellarMethods.Network.allocateIP) { (request: NetworkAllocateIPRequest, _) in
                try ContainerNetwork.checkID(request.id)
                let allocated = try await addresses.allocate([request.id], node: request.node)
                return NetworkAllocateIPResponse.with { $0.ip = allocated[request.id]?.description ?? "" }
            },
            .unary(StellarMethods.Network.getIP) { (request: NetworkGetIPRequest, _) in
                var response = NetworkGetIPResponse()
                response.ip = await addresses.address(of: request.id, node: request.node)?.description ?? ""
                return response
            },
            .unary(StellarMethods.Network.releaseIP) { (request: NetworkReleaseIPRequest, _) in
                try await addresses.release(request.id, node: request.node)
            },
        ]
    }

    private var overviewMethod: RPCMethodHandler {
        .unary(StellarMethods.Network.overview) { (_: NetworkOverviewRequest, _) in
            await network.overview()
        }
    }

    private var portMethod: RPCMethodHandler {
        .unary(StellarMethods.Network.ports) { (request: NetworkPortsRequest, _) in
            let taken = await traffic.ports.taken
            let nodes = traffic.cache.store.portNodes(await traffic.nodes())
            let reporting = Set(await traffic.nodes().filter { $0.whyStateIsUnknown == nil }.map(\.id))
            let unknown = traffic.cache.current.apps.values.flatMap(\.assignment.entries).filter {
                !reporting.contains($0.node)
            }.map { "\($0.slot.app).\($0.slot.service)" }
            var response = NetworkPortsResponse()
            if request.hasChange { response.preview = try request.change.preview(among: nodes, cache: traffic.cache) }
            response.ports = await traffic.ports.all(on: nodes).map { entry, replicas in
                .with { message in
                    (message.port, message.service) = (entry.port.description, entry.service)
                    message.mode = entry.mode.rawValue
                    let open = nodes.listening(at: entry.port.place).filter { entry.isOpen(on: $0.id) }
                    message.isLimited = open.count < nodes.count
                    message.nodes = entry.mode == .host || message.isLimited ? open.map(\.id).sorted() : []
                    message.publicNodes = open.filter { $0.exposes(entry.port.place) }.map(\.id).sorted()
                    message.replicas = UInt32(clamping: replicas)
                    message.unknownReplicas = UInt32(clamping: unknown.count { $0 == entry.service })
                    message.problem = taken[entry.port] ?? ""
                }
            }
            return response
        }
    }
}
