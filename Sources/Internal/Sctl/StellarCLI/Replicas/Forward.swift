import ArgumentParser
import StellarAPI

struct Forward: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "forward",
        abstract: "Forward local ports to a replica.",
        usage: "sctl [global options] forward <name> [<local port>:]<port> ...",
        discussion: """
            Listens on 127.0.0.1 until you press Ctrl-C. The service does not need a published port, and this machine \
            does not need a route to the cluster's network.

            EXAMPLES:
              sctl forward shop.db 5432      # Forward localhost:5432 to port 5432
              sctl forward shop.web 8080:80  # Forward localhost:8080 to port 80
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var project: ProjectOption

    @Option(node: "Use a replica on this node.")
    var node: String?

    @Argument(help: .selection, completion: NameCompletion.replicas) var name: String?

    @Argument(
        help: ArgumentHelp(
            "A port to forward: PORT or LOCAL:PORT. If LOCAL is 0, sctl picks a free port.",
            valueName: "port"
        )
    )
    var ports: [String] = []

    func validate() throws {
        guard !ports.isEmpty else { throw ValidationError("the port is missing") }
        for port in ports { _ = try ForwardedPort(port) }
    }

    func run() async throws {
        let name = try await resolver(project).target(name, for: .read)
        // Connections reach the daemon only once somebody uses the port, so check the name now.
        guard try await !app(selectedBy: name).replicas.isEmpty else {
            throw Failure("\(name) has 0 replicas", status: .notFound)
        }
        let ports = try await ForwardedPort.open(try ports.map { try ForwardedPort($0) })
        try await withClient(limit: nil) { client in
            await ports.serve(name, on: node ?? "", client) { [console] in console.print($0) }
        }
    }
}
