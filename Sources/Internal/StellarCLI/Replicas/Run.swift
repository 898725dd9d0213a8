import ArgumentParser
import StellarAPI
import StellarClient
import StellarPlatform
import StellarRPC

struct Run: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "run",
        abstract: "Run a one-off command in a new container.",
        usage: "sctl [global options] run [-i] [-t] [options] <image or service> [--] [<command> ...]",
        discussion: """
            The container uses an image, or the image, environment, network and volumes of a service. 'shop.web' is \
            treated as a service if an app named 'shop' exists. The container is removed when the command exits, and \
            sctl exits with the command's exit code, with 127 if the command is not found, or with 125 if sctl fails.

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
        try options.check(words)
        guard let name = words.first, !name.hasPrefix("-") else {
            throw ValidationError("you must specify an image or a service, for example: sctl run -it busybox -- sh")
        }
        for port in publish { _ = try ForwardedPort(port) }
    }

    func run() async throws {
        let name = words[0]
        var command = try options.command(words, in: .image(name))
        let ports = try await ForwardedPort.open(try publish.map { try ForwardedPort($0) })
        let status = try await withCluster { client in
            let app = String(name.prefix { $0 != "." })
            if !name.contains("/"), !name.contains(":"), try await client.apps().contains(where: { $0.name == app }) {
                command.target = .newContainer(service: name)
            }
            return try await options.run(command, with: client) { [console, publish] process in
                guard !publish.isEmpty else { return }
                try await client.connection.use { api in
                    await ports.serve(process.container, on: process.node, api) { console.note($0) }
                }
            }
        }
        if status != 0 { StellarPlatform.exit(Int32(truncatingIfNeeded: status)) }
    }
}
