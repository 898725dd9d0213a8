import ArgumentParser
import StellarAPI
import StellarCore

struct Ports: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "ports",
        abstract: "List the ports of nodes that lead to containers.",
        usage: "sctl [global options] ports",
        discussion: """
            A port of mode host is on the nodes that run a replica, and leads to those; one of mode mesh is on all nodes, \
            and leads to all replicas.
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    func run() async throws {
        let ports = try await withClient { try await $0.network.ports() }
        switch globals.output {
        case .table: console.writeOut(Self.table(ports))
        case .json: console.print(ports.jsonText)
        }
        for port in ports where !port.problem.isEmpty {
            console.note("the contacted node does not have \(port.port): \(port.problem)")
        }
    }

    static func table(_ ports: [NetworkServicePort]) -> String {
        var table = Table("PORT", "SERVICE", "MODE", "NODES", "REPLICAS")
        for port in ports {
            let nodes = port.mode == PublishedPort.Mode.mesh.rawValue ? "all" : port.nodes.joined(separator: ", ")
            table.add(port.port, port.service, port.mode, nodes.isEmpty ? "none" : nodes, "\(port.replicas)")
        }
        return table.text
    }
}
