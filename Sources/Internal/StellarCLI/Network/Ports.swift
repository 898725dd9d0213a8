import ArgumentParser
import StellarAPI
import StellarCore

struct Ports: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "ports",
        abstract: "List published ports.",
        usage: "sctl [global options] ports",
        discussion: """
            In host mode, a port is open on each node that runs a replica, and forwards to that node's replicas. In \
            mesh mode, it is open on all nodes and forwards to all replicas.
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    func run() async throws {
        let ports = try await withClient { try await $0.network.ports() }
        render(ports) { Self.table(ports) }
        for port in ports where !port.problem.isEmpty {
            console.note("port \(port.port) is not open on the contacted node: \(port.problem)")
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
