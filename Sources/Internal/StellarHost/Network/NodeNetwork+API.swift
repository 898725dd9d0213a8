package import StellarCore
package import StellarNet
import StellarState
import StellarStore

/// Network status for health checks and the API.
extension NodeNetwork {
    package var standing: SubnetClaims.Standing { claims.standing }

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
    package func overview() -> NetworkOverview {
        NetworkOverview(
            node: settings.node,
            network: settings.network,
            mode: settings.overlay,
            standing: claims.standing,
            table: SubnetTable(storedClaims),
            statuses: statuses(),
            outcome: outcome,
            foreign: foreign,
            waiting: usableSubnet == nil ? whyUnconfirmed : ""
        )
    }

    /// Returns a node's subnet, or nil if the node has no undisputed claim.
    package func knownSubnet(of node: String) -> IPv4Subnet? {
        SubnetTable(storedClaims).standing.first { $0.node == node }?.subnet
    }
}
