package import StellarAPI
package import StellarCore
import StellarNet
import StellarState
import StellarStore

/// Network status for health checks and the API.
extension NodeNetwork {
    /// Returns the current network problems. It checks the link first, because users often ask just after it went down.
    package func problems() async -> [String] {
        if let address { _ = try? await checkLink(address) }
        var problems = [linkProblem].compactMap { $0 }
        switch claims.standing {
        case .unclaimed, .confirming, .held: break
        case .disputed(let subnet, let node):
            problems.append(
                "subnet \(subnet) is disputed: node \(node) has an older claim; "
                    + "node \(settings.node) will claim another subnet"
            )
        case .exhausted(let reason): problems.append(reason)
        }
        if let own = usableSubnet, let other = foreign.first(where: { $0.subnet.overlaps(own) }) {
            problems.append(
                "this node's container subnet \(own) overlaps the host network \(other); remove that network, or set "
                    + "a different Subnet on all nodes"
            )
        }
        if let overlayProblem { problems.append("overlay: \(overlayProblem)") }
        for route in outcome.routes {
            guard let problem = route.problem else { continue }
            problems.append("overlay: route to \(route.destination) of node \(route.node): \(problem)")
        }
        return problems + mismatches.map { "overlay: \($0)" }
    }

    /// Returns all subnet claims and this host's routes to them.
    package func overview() -> NetworkOverviewResponse {
        var message = NetworkOverviewResponse()
        message.node = settings.node
        message.network = settings.network.description
        message.overlay = settings.overlay.name
        message.mtu = outcome.mtu ?? 0
        if usableSubnet == nil { message.waiting = whyUnconfirmed }
        message.foreign = foreign.map(\.description)
        let table = SubnetTable(storedClaims)
        for claim in table.standing {
            var item = describe(claim, as: .held)
            if claim.node == settings.node, case .confirming = claims.standing {
                item.state = ClaimState.confirming.rawValue
            }
            if let route = outcome.routes.first(where: { $0.destination == claim.subnet }) {
                item.route.cidr = route.destination.description
                item.route.gateway = route.gateway.description
                item.route.problem = route.problem ?? ""
            }
            message.claims.append(item)
        }
        for (claim, holder) in table.yielding {
            var item = describe(claim, as: .disputed)
            item.holder = holder.node
            message.claims.append(item)
        }
        return message
    }

    private func describe(_ claim: SubnetClaim, as state: ClaimState) -> NetworkClaim {
        let status = store.network(of: claim.node)
        var item = NetworkClaim()
        item.node = claim.node
        item.cidr = claim.subnet.description
        item.gateway = claim.subnet.gateway?.description ?? ""
        item.state = state.rawValue
        item.address = status?.address.description ?? ""
        item.overlay = status?.overlay ?? ""
        item.claimed = StoreStamp(rawValue: claim.stamp).timestamp
        return item
    }

    /// Returns a node's subnet, or nil if the node has no undisputed claim.
    package func knownSubnet(of node: String) -> IPv4Subnet? {
        SubnetTable(storedClaims).standing.first { $0.node == node }?.subnet
    }
}
