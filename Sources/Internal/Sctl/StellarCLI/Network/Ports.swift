import ArgumentParser
import StellarAPI
import StellarClient
import StellarCore

struct Ports: AppVerb {
    static let configuration = CommandConfiguration.verb(
        commandName: "ports",
        abstract: "List published ports.",
        usage: "sctl [global options] ports [<name> [<port>]]",
        discussion: """
            In host mode, a port is open on each node that runs a replica, and forwards to that node's replicas. In \
            mesh mode, it is open on the nodes where the service may run, or on all nodes if the file asks for that, \
            and forwards to all replicas. PUBLIC lists the nodes that open the port on a public address.
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var scope: ProjectScope

    @Argument(
        help: "List only the ports of this app or service. (default: this directory's project, or all)",
        completion: NameCompletion.replicas
    )
    var name: String?

    @Argument(help: "Print the address that leads to this container port, such as 0.0.0.0:8080.")
    var port: UInt16?

    /// The address that leads to a container port, in the format of `docker compose port`; nil if the mapping lacks that port.
    static func address(of port: UInt16, in mapping: String) -> String? {
        guard let published = try? PublishedPort.parse(mapping), port >= published.containerPort,
            let number = published.ports.dropFirst(Int(port - published.containerPort)).first
        else { return nil }
        return "\(published.place == .everywhere ? "0.0.0.0" : mapping.prefix { $0 != ":" }):\(number)"
    }

    private func address(in entry: NetworkServicePort) -> String? {
        port.flatMap { Self.address(of: $0, in: entry.port) }
    }

    func run(with client: ClusterClient) async throws {
        let listing = try await list(name.map { [$0] } ?? [], in: scope) {
            (names: $0, ports: try await client.listPorts($0))
        }
        let ports = listing?.ports.filter { port == nil || address(in: $0) != nil } ?? []
        if let port, let name = listing?.names.first, ports.isEmpty {
            throw Failure(
                "\(name) does not publish port \(port); to reach it from here: \(Remedy("forward", name, port))",
                status: .notFound
            )
        }
        let addresses = Set(ports.compactMap(address)).sorted()
        render(ports) { port == nil ? Self.table(ports) : addresses.map { "\($0.singleLine)\n" }.joined() }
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
