package import StellarAPI
package import StellarCore
package import StellarNet
package import StellarState
import StellarStore

/// The cluster's network as one node sees it.
package struct NetworkOverview: Sendable {
    package var node: String
    package var network: IPv4Subnet
    package var mode: OverlayMode
    package var standing: SubnetClaims.Standing
    package var table: SubnetTable
    package var statuses: [String: NetworkStatus]
    package var outcome: Overlay.Outcome
    package var foreign: [ForeignNetwork]
    /// The reason containers cannot start on this node; empty if they can.
    package var waiting: String

    /// Returns the state of an undisputed claim.
    private func state(_ claim: SubnetClaim) -> ClaimState {
        if claim.node == node, case .confirming = standing { return .confirming }
        return .held
    }

    package func message() -> NetworkOverviewResponse {
        var message = NetworkOverviewResponse()
        message.node = node
        message.network = network.description
        message.overlay = mode.name
        message.mtu = outcome.mtu ?? 0
        message.waiting = waiting
        message.foreign = foreign.map(\.description)
        let routes = Dictionary(outcome.routes.map { ($0.destination, $0) }, uniquingKeysWith: { first, _ in first })
        for claim in table.standing {
            var item = self.item(claim, state(claim), "")
            if let route = routes[claim.subnet] { item.route = Self.route(route) }
            message.claims.append(item)
        }
        for (claim, holder) in table.yielding { message.claims.append(item(claim, .disputed, holder.node)) }
        return message
    }

    private func item(_ claim: SubnetClaim, _ state: ClaimState, _ holder: String) -> NetworkClaim {
        var item = NetworkClaim()
        item.node = claim.node
        item.cidr = claim.subnet.description
        item.gateway = claim.subnet.gateway?.description ?? ""
        item.state = state.rawValue
        item.holder = holder
        item.address = statuses[claim.node]?.address.description ?? ""
        item.overlay = statuses[claim.node]?.overlay ?? ""
        item.claimed = StoreStamp(rawValue: claim.stamp).timestamp
        return item
    }

    private static func route(_ status: Overlay.RouteStatus) -> NetworkRouteState {
        var route = NetworkRouteState()
        route.cidr = status.destination.description
        route.gateway = status.gateway.description
        route.problem = status.problem ?? ""
        return route
    }
}
