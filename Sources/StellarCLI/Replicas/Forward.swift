import ArgumentParser
import StellarAPI

struct Forward: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "forward",
        abstract: "Make a port of a container a port of this machine.",
        usage: "sctl [global options] forward <name> [<local port>:]<port> ...",
        discussion: """
              sctl forward shop.db 5432        localhost:5432 leads to the database
              sctl forward shop.web 8080:80    localhost:8080 leads to port 80

            Only programs of this machine can use it. Ctrl-C ends it.
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Option(
        name: .long,
        help: ArgumentHelp("Only a replica on this node.", valueName: "node"),
        completion: NameCompletion.nodes
    )
    var node: String?

    @Argument(
        help: ArgumentHelp("APP, APP.SERVICE or APP.SERVICE.REPLICA.", valueName: "name"),
        completion: NameCompletion.replicas
    )
    var name: String?

    @Argument(help: ArgumentHelp("PORT or LOCAL:PORT.", valueName: "port"))
    var ports: [String] = []

    func validate() throws {
        _ = try ApplicationName.required(name)
        guard !ports.isEmpty else { throw ValidationError("the port is missing") }
        for port in ports { _ = try ForwardedPort(port) }
    }

    func run() async throws {
        let name = try ApplicationName.required(name)
        // Connections reach the daemon only once somebody uses the port, so check the name now.
        guard try await !app(selectedBy: name).services.isEmpty else {
            throw Failure("\(name) has 0 replicas", status: .notFound)
        }
        let ports = try await ForwardedPort.open(try ports.map { try ForwardedPort($0) })
        try await withClient(limit: nil) { client in
            await ports.serve(name, on: node ?? "", client) { [console] in console.print($0) }
        }
    }
}
