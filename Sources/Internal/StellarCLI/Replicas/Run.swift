import ArgumentParser
import StellarAPI
import StellarPlatform
import StellarRPCProtobuf

struct Run: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "run",
        abstract: "Run a one-off command in a new container.",
        usage: "sctl [global options] run [-i] [-t] [options] <image or service> [--] [<command> ...]",
        discussion: """
            The container uses an image, or the image, environment, network and volumes of a service. 'shop.web' is \
            treated as a service if an app named 'shop' exists. The container is removed when the command exits, and \
            sctl exits with the command's exit code, or with 125 if sctl fails.

            Without a command, the container runs the default command of the service or image. This is refused while \
            a replica is using the service's writable volumes or bind mounts. Stellar does not check a command that \
            you pass, so do not start a second database server on the same data.

            EXAMPLES:
              sctl run shop.web -- rake db:migrate  # Run a migration
              sctl run -it busybox -- sh            # Open a shell in the cluster network
              sctl run -p 8080:80 nginx             # Forward localhost:8080 to port 80
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var options: CommandOptions

    @Option(
        name: [.long, .customShort("p")],
        help: ArgumentHelp(
            "Forward a local port to the container while the command runs. Can be repeated.",
            valueName: "[local:]port"
        )
    )
    var publish: [String] = []

    @Flag(help: "Accepted for compatibility with 'docker run'. The container is always removed.")
    var rm = false

    @Argument(
        parsing: .captureForPassthrough,
        help: ArgumentHelp(
            "The image or service (APP.SERVICE), followed by the command and its arguments.",
            valueName: "name"
        ),
        completion: NameCompletion.replicas
    )
    var words: [String] = []

    func validate() throws {
        guard let name = words.first, !name.hasPrefix("-") else {
            throw ValidationError("you must specify an image or a service, for example: sctl run -it busybox -- sh")
        }
        try options.check()
        for port in publish { _ = try ForwardedPort(port) }
    }

    func run() async throws {
        var start = try options.start()
        start.command = CommandOptions.command(words)
        let name = words[0]
        let ports = try await ForwardedPort.open(try publish.map { try ForwardedPort($0) })
        let status = try await withClient(limit: nil) { client in
            let app = String(name.prefix { $0 != "." })
            let mayBeService = !name.contains("/") && !name.contains(":")
            let isService = try await mayBeService ? client.application.list().contains { $0.name == app } : false
            if isService { (start.name, start.separate) = (name, true) } else { start.image = name }
            return try await client.replicas.exec(start) { try await talk($0, client, ports) }
        }
        if status != 0 { StellarPlatform.exit(Int32(bitPattern: status)) }
    }

    /// Relays the command's streams, and forwards the published ports while it runs.
    private func talk(
        _ call: RPCTypedCall<ReplicaExecRequest, ReplicaExecResponse>,
        _ client: APIClient,
        _ ports: OpenPorts
    ) async throws -> UInt32 {
        let (places, continuation) = AsyncStream.makeStream(of: (name: String, node: String).self)
        return try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { [console] in
                for await place in places {
                    await ports.serve(place.name, on: place.node, client) { [console] in console.note($0) }
                }
            }
            defer { group.cancelAll() }
            return try await options.talk(call, console) { continuation.yield(($0, $1)) }
        }
    }
}
