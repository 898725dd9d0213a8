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
            mesh mode, it is open on the nodes where the service may run, or on all nodes if the file asks for that, \
            and forwards to all replicas. PUBLIC lists the nodes that open the port on a public address.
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
        var table = Table("PORT", "SERVICE", "MODE", "NODES", "REPLICAS", "PUBLIC")
        for port in ports {
            let isEverywhere = port.mode == PublishedPort.Mode.mesh.rawValue && !port.isLimited
            let exposed = port.publicNodes.joined(separator: ", ")
            let nodes = isEverywhere ? "all" : port.nodes.joined(separator: ", ")
            let replicas = "\(port.replicas)" + (port.unknownReplicas == 0 ? "" : " (\(port.unknownReplicas) unknown)")
            table.add(port.port, port.service, port.mode, nodes.isEmpty ? "none" : nodes, replicas, exposed)
        }
        return table.text
    }
}
