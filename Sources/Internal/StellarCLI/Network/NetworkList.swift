import ArgumentParser
import StellarAPI

struct NetworkList: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "list",
        abstract: "List each node's subnet and the route to it.",
        usage: "sctl [global options] network list",
        discussion: """
            ROUTE is the route from the contacted node. STATE is one of:

              held         The node owns the subnet
              confirming   Not all nodes have seen the claim; containers cannot start yet
              disputed     Another node claimed the subnet first, so this node will move
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    func run() async throws {
        let overview = try await withClient { try await $0.network.overview() }
        switch globals.output {
        case .table: console.writeOut(Self.table(overview))
        case .json: console.print(overview.claims.jsonText)
        }
        for part in overview.foreign {
            console.note("\(overview.node) does not use \(part) for containers, because its host already uses it")
        }
        if !overview.waiting.isEmpty { console.note("\(overview.node): \(overview.waiting)") }
    }

    static func table(_ overview: NetworkOverviewResponse) -> String {
        var table = Table("SUBNET", "NODE", "STATE", "ADDRESS", "ROUTE")
        for claim in overview.claims {
            table.add(claim.cidr, claim.node, claim.stateText, claim.address, claim.routeText(from: overview.node))
        }
        return table.text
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
