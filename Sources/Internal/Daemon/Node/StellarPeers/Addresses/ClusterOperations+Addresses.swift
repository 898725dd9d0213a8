package import StellarAPI
import StellarCore
package import StellarRPC
import StellarState
import StellarStore
import StellarSystem
import SwiftProtobuf

extension ClusterOperations {
    /// Allows for a TLS handshake over a slow link that loses a packet.
    private static let callBackLimit = Duration.seconds(5)
    /// Enough that a join command still works if a node or two are down.
    private static let maximumJoinPeers = 3

    /// Tells another node which address its call came from, and at which addresses its API is reachable.
    package func checkAddress(
        _ request: PeerNodeCheckAddressRequest,
        of caller: Caller
    ) async throws -> PeerNodeCheckAddressResponse {
        guard let identity = caller.identity, identity.role == .node, let source = HostPort(caller.address)?.host else {
            throw StellarError(.failedPrecondition, "only a node can have its address checked")
        }
        let node = identity.name
        async let isConfiguredReachable = finds(node, at: request.configured, port: request.port)
        var response = PeerNodeCheckAddressResponse()
        response.source = source
        response.isSourceReachable = await finds(node, at: source, port: request.port)
        response.isConfiguredReachable = await isConfiguredReachable
        return response
    }

    /// Whether the node's certificate is served at a public address. Any small call proves that.
    private func finds(_ node: String, at host: String, port: UInt32) async -> Bool {
        guard AddressPolicy.isPublicIPv4(host),
            let client = try? await clients.client("\(host):\(port)", of: node, limit: Self.callBackLimit)
        else { return false }
        return (try? await client.peerNode.waitingHosts(Google_Protobuf_Empty())) != nil
    }

    /// The flags of `stellar server` that a new node needs besides its token.
    package func joinFlags() async -> [String] {
        let overlay = store.network(of: own.id)?.overlay ?? "routes"
        let available = await nodes().filter(\.isAvailable)
        var peers = available.map(\.gossipAddress).filter { !$0.isEmpty }
        if overlay == "wireguard" {
            let addresses = available.compactMap { store.addresses(of: $0.id) }
            let outside = addresses.compactMap(\.public.first)
            let hosts = outside.isEmpty ? addresses.compactMap(\.local.first) : outside
            peers = hosts.map { IPv4Address($0) == nil ? "[\($0)]:7946" : $0 }
        }
        let flags: [String] = peers.prefix(Self.maximumJoinPeers).flatMap { ["--peer", $0] }
        return overlay == "routes" ? flags : flags + ["--overlay", overlay]
    }
}
