import ArgumentParser
import StellarAPI
import StellarPlatform
import StellarRPCProtobuf

struct Run: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "run",
        abstract: "Run a command in a container of its own, which is removed at its end.",
        usage: "sctl [global options] run [-i] [-t] [options] <image or service> [--] [<command> ...]",
        discussion: """
              sctl run shop.web -- rake db:migrate  with the image, environment, volumes and network of a service
              sctl run -it busybox -- sh            a shell in an image, in the cluster's network
              sctl run -p 8080:80 nginx             localhost:8080 leads to port 80 until Ctrl-C

            'shop.web' is a service if there is an app 'shop', otherwise an image. Without a command, the container runs the one \
            of the service or image. That is refused while a replica is using the service's volumes or bind mounts. The exit status is \
            the command's.
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var options: CommandOptions

    @Option(
        name: [.long, .customShort("p")],
        help: ArgumentHelp("Forward a port of this machine to a port of the container.", valueName: "[local:]port")
    )
    var publish: [String] = []

    @Flag(help: "Has no effect: the container is always removed. For those who know docker run.")
    var rm = false

    @Argument(
        parsing: .captureForPassthrough,
        help: ArgumentHelp("The image, or APP.SERVICE, and the command.", valueName: "name"),
        completion: NameCompletion.replicas
    )
    var words: [String] = []

    func validate() throws {
        guard let name = words.first, !name.hasPrefix("-") else {
            throw ValidationError("an image or a service is missing, such as: sctl run -it busybox -- sh")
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
        _ client: StellarClient,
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
