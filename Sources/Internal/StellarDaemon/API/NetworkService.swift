import StellarAPI
import StellarCore
import StellarHost
import StellarNet
import StellarProxy
import StellarRPC
import StellarState
import SwiftProtobuf

/// Implements the gRPC service `stellar.services.network.v1.Network`, which manages subnets, IP addresses and routes.
/// Its main client is `stellar-cni-ipam`.
struct NetworkService: Sendable {
    var addresses: IPAllocator
    var network: NodeNetwork
    var traffic: NodeTraffic

    var service: RPCService {
        RPCService(
            name: StellarMethods.Network.serviceName,
            methods: subnetMethods + addressMethods + routeMethods + [portMethod]
        )
    }

    private var subnetMethods: [RPCMethodHandler] {
        [
            .unary(StellarMethods.Network.info) { (_: NetworkInfoRequest, _) in
                var response = NetworkInfoResponse()
                response.id = StellarMethods.Network.packageName
                return response
            },
            .unary(StellarMethods.Network.allocateSubnet) { (request: NetworkAllocateSubnetRequest, _) in
                var response = NetworkAllocateSubnetResponse()
                response.subnetCidr = try await network.subnet(of: request.node).description
                response.node = request.node
                return response
            },
            .unary(StellarMethods.Network.getSubnet) { (request: NetworkGetSubnetRequest, _) in
                var response = NetworkGetSubnetResponse()
                guard let subnet = await network.knownSubnet(of: request.node) else {
                    throw RPCError(.notFound, "node \"\(request.node)\" has no subnet")
                }
                response.subnetCidr = subnet.description
                return response
            },
            .unary(StellarMethods.Network.deallocateSubnet) { (_: NetworkDeallocateSubnetRequest, _) in
                throw RPCError(
                    .unimplemented,
                    "subnets cannot be deallocated directly; to release the subnet of a node that is gone for good, "
                        + "run: sctl node remove --gone NODE"
                )
            },
            .unary(StellarMethods.Network.configure) { (_: NetworkConfigureRequest, _) in
                throw RPCError(.unimplemented, "set Subnet in the daemon's configuration instead")
            },
            .unary(StellarMethods.Network.subnets) { (_: Google_Protobuf_Empty, _) in
                var response = NetworkSubnetsResponse()
                response.subnets = await network.allSubnets().map { subnet in
                    var item = NetworkSubnet()
                    item.cidr = subnet.description
                    item.gateway = subnet.gateway?.description ?? ""
                    return item
                }
                return response
            },
        ]
    }

    private var addressMethods: [RPCMethodHandler] {
        [
            .unary(StellarMethods.Network.allocateIP) { (request: NetworkAllocateIPRequest, _) in
                try ContainerNetwork.checkID(request.id)
                let allocated = try await addresses.allocate([request.id], node: request.node)
                var response = NetworkAllocateIPResponse()
                response.ip = allocated[request.id]?.description ?? ""
                response.node = request.node
                return response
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

    private var routeMethods: [RPCMethodHandler] {
        [
            .unary(StellarMethods.Network.addRoute) { (request: NetworkAddRouteRequest, _) in
                let subnet = try Self.subnet(request.cidr)
                guard let target = IPv4Address(request.target) else {
                    throw RPCError(.invalidArgument, "target \"\(request.target)\" is not an IPv4 address")
                }
                try await network.addRoute(AddedRoute(destination: subnet, target: target))
            },
            .unary(StellarMethods.Network.deleteRoute) { (request: NetworkDeleteRouteRequest, _) in
                try await network.deleteRoute(try Self.subnet(request.cidr))
            },
            .unary(StellarMethods.Network.routes) { (_: Google_Protobuf_Empty, _) in
                var response = NetworkRoutesResponse()
                response.routes = await network.routes().map { route in
                    var item = NetworkRoute()
                    item.cidr = route.destination.description
                    item.target = route.target.description
                    return item
                }
                return response
            },
            .unary(StellarMethods.Network.overview) { (_: NetworkOverviewRequest, _) in
                await network.overview().message()
            },
        ]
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

    private static func subnet(_ text: String) throws -> IPv4Subnet {
        do {
            return try IPv4Subnet.parse(text)
        } catch {
            throw RPCError(.invalidArgument, "cidr: \(error)")
        }
    }
}
