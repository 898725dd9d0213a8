import StellarAPI
import StellarPlatform

extension Verb {
    func listNetwork(isVerbose: Bool) async throws {
        let overview = try await withClient { try await $0.network.overview() }
        if isVerbose { return render(overview) { NetworkListing.text(overview, now: Int64(time(nil))) } }
        render(overview.claims) { NetworkListing.table(overview) }
        for part in overview.foreign {
            console.note("\(overview.node) does not use \(part) for containers, because its host already uses it")
        }
        if !overview.waiting.isEmpty { console.note("\(overview.node): \(overview.waiting)") }
    }
}

/// Formats the output of `sctl node list --network`.
enum NetworkListing {
    static func table(_ overview: NetworkOverviewResponse) -> String {
        var table = Table("SUBNET", "NODE", "STATE", "ADDRESS", "ROUTE")
        for claim in overview.claims {
            table.add(claim.cidr, claim.node, claim.stateText, claim.address, claim.routeText(from: overview.node))
        }
        return table.text
    }

    /// Formats the network overview. `now` is in seconds since 1970.
    static func text(_ overview: NetworkOverviewResponse, now: Int64) -> String {
        var lines = ["network    \(overview.network)", "contacted  \(overview.node)"]
        let size = overview.mtu > 0 ? ", MTU \(overview.mtu)" : ""
        lines.append("overlay    \(overview.overlay)\(size)")
        if !overview.waiting.isEmpty { lines.append("waiting    \(overview.waiting)") }
        for claim in overview.claims {
            lines += ["", "\(claim.cidr)  \(claim.node)"]
            let age = claim.hasClaimed ? ", claimed \(claim.claimed.ago(now: now))" : ""
            lines.append("  state    \(claim.stateText)\(age)")
            lines.append("  gateway  \(claim.gateway)")
            if !claim.address.isEmpty { lines.append("  host     \(claim.address), overlay \(claim.overlay)") }
            if claim.hasRoute { lines.append("  route    \(claim.route.text)") }
        }
        return lines.map { "\($0)\n" }.joined()
    }
}

extension NetworkRouteState {
    fileprivate var text: String {
        problem.isEmpty ? "via \(gateway), installed" : "via \(gateway), not installed: \(problem)"
    }
}

extension NetworkClaim {
    var stateText: String { holder.isEmpty ? state : "\(state) (held by \(holder))" }

    /// Describes the route from the contacted node, `answering`, to this subnet.
    fileprivate func routeText(from answering: String) -> String {
        if node == answering { return "here" }
        guard hasRoute else { return claimState == .held ? "node address not known yet" : "" }
        return route.problem.isEmpty ? "via \(route.gateway)" : "missing: \(route.problem)"
    }
}
