import StellarAPI
package import StellarAgent
package import StellarCore
import StellarRPC
import StellarState
package import StellarSystem
import SwiftProtobuf

/// Requests leases from the other nodes through their APIs.
package struct NodeLeases: LeaseBackend {
    /// The timeout is short because nodes respond from memory, and one slow node delays the renewal of all leases.
    private static let limit = Duration.seconds(1)
    /// The timeout for the most distant nodes. A request and the pause before it must fit into a quarter of the shortest
    /// term, or a replica that has lost its lease would be stopped too late.
    private static let longestLimit = Duration.milliseconds(1400)

    package var cluster: ClusterOperations
    /// Dedicated connections, because a timeout in any other call closes the shared connection.
    package var clients: NodeClients

    package init(cluster: ClusterOperations, clients: NodeClients) {
        self.cluster = cluster
        self.clients = clients
    }

    package func livePeers() async -> [String] {
        await cluster.nodes().filter { !$0.isSelf && $0.status == .alive }.map(\.id)
    }

    package func claim(_ claims: [LeaseClaim], sent: MonotonicTime) async -> [String: [ContainerID: String]] {
        let request = PeerNodeLeaseRequest(claims, by: cluster.own.id, sent: sent)
        let others = await cluster.nodes().filter(\.isReachable)
        let responses = await clients.call(others, limit: Self.limit, atMost: Self.longestLimit) {
            try await $0.peerNode.lease(request)
        }
        return responses.reduce(into: [:]) { found, response in
            guard let refused = try? response.result.get().refused else { return }
            let slots = refused.compactMap { slot, holder in ContainerID(slot).map { ($0, holder) } }
            found[response.node.id] = Dictionary(slots) { first, _ in first }
        }
    }
}

extension PeerNodeLeaseRequest {
    init(_ claims: [LeaseClaim], by node: String, sent: MonotonicTime) {
        self.init()
        self.node = node
        self.sent = sent.nanoseconds
        self.claims = claims.map { claim in
            Claim.with {
                ($0.slot, $0.held) = (claim.slot.description, claim.isHeld)
                if claim.term > .zero { $0.term = Google_Protobuf_Duration(clamping: claim.term) }
            }
        }
    }

    /// - Throws: `StellarError`, `invalidArgument` for an invalid node name or replica id.
    package func decoded() throws -> [LeaseClaim] {
        guard !node.isEmpty, !node.contains(where: \.isNewline) else {
            throw StellarError(.invalidArgument, "invalid node name \"\(node.prefix(80))\"")
        }
        return try claims.map { claim in
            guard let slot = ContainerID(claim.slot) else {
                throw StellarError(.invalidArgument, "invalid replica id \"\(claim.slot.prefix(80))\"")
            }
            return LeaseClaim(slot: slot, term: max(claim.term.duration, .zero), isHeld: claim.held)
        }
    }
}
