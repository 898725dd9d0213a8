import ArgumentParser
import StellarAPI
import StellarClient
import StellarCompose
import StellarCore
import StellarPlatform

struct Run: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "run",
        abstract: "Run a one-off command in a new container.",
        usage: "sctl [global options] run [options] <image or service> [--] [<command> ...]",
        discussion: """
            The container uses an image, or the image, environment, network and volumes of a service. 'shop.web' is \
            treated as a service if an app named 'shop' exists. The container is removed when the command exits, and \
            sctl exits with the command's exit code, with 127 if the command is not found, or with 125 if sctl fails.

            A deployed service runs as it is deployed, unless you add --build. Any other service of the project is \
            built and run without being deployed, after the questions of a deploy. Its dependencies are started first.

            As in Docker, the command is passed to the entrypoint. A command after -- replaces the entrypoint instead. \
            Input and the terminal work as in 'sctl exec'. To name the project, write 'sctl -p APP run'.

            Without a command, the container runs the default command of the service or image. This is refused while \
            a replica is using the service's writable volumes or bind mounts. Stellar does not check a command that \
            you pass, so do not start a second database server on the same data.

            EXAMPLES:
              sctl run web rake db:migrate          # Run a command in this project
              sctl run --build web rake db:migrate  # Run it with this checkout's code
              sctl run busybox -- sh                # Open a shell in the cluster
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

    @Option(help: ArgumentHelp("Replace the entrypoint.", valueName: "command"))
    var entrypoint: String?

    @Flag(
        help: "Run this checkout's version of the service. Running services, mounted files and secrets do not change."
    )
    var build: Bool = false

    @Flag(help: "Do not start the service's dependencies.")
    var noDeps: Bool = false

    @OptionGroup var allow: AllowOption
    @OptionGroup var answers: DeployAnswers

    @Argument(
        parsing: .captureForPassthrough,
        help: ArgumentHelp(
            "The image or service, followed by the command and its arguments.",
            valueName: "name"
        ),
        completion: NameCompletion.replicas
    )
    var words: [String] = []

    func validate() throws {
        try options.check(words)
        guard let name = words.first, !name.hasPrefix("-") else {
            throw ValidationError(
                "you must specify an image or a service, for example: \(Remedy("run", "busybox", "--", "sh"))"
            )
        }
        if let app = publish.first(where: { $0.first?.isLetter == true && !$0.contains(":") }) {
            throw ValidationError("after run, -p takes a port; to name the project, write: \(Remedy("-p", app, "run"))")
        }
        for port in publish { _ = try ForwardedPort(port) }
        if try entrypointWords()?.isEmpty == true, CommandOptions.command(words).isEmpty {
            throw ValidationError("an empty --entrypoint needs a command")
        }
    }

    private func entrypointWords() throws -> [String]? {
        guard let entrypoint else { return nil }
        do { return try ShellWords.split(entrypoint) } catch { throw ValidationError("--entrypoint: \(error)") }
    }

    /// Takes the name for a service of the project, else for a service of a deployed app, else for an image.
    private func address(_ command: inout ExecCommand, with client: ClusterClient) async throws {
        let name = words[0]
        let resolver: NameResolver? = name.contains("/") || name.contains(":") ? nil : try resolver(nil)
        let resolved: String = try await resolver?.target(name, for: .read) ?? name
        let run: ServiceRun = ServiceRun(
            deploy: try deploy(),
            client: client,
            name: resolved,
            startsDependencies: !noDeps
        )
        if resolved != name, resolver?.project.services.contains(name) == true {
            command.target = .newContainer(service: resolved)
            return try await run.prepare(&command, as: name)
        }
        guard !build else {
            throw ValidationError("--build needs a service of this directory's project, by its short name")
        }
        guard let resolver else { return }
        let app = String(name.prefix { $0 != "." })
        if try await resolved != name ? true : client.apps().knownItems.contains(where: { $0.name == app }) {
            command.target = .newContainer(service: resolved)
            return try await run.prepareDeployed()
        }
        guard resolver.project.problem == nil else {
            throw Failure(
                "\(name) may be a service of that project; write APP.\(name), or \(name):latest for the image"
            )
        }
    }

    /// A deploy with this command's options.
    private func deploy() throws -> Deploy {
        var deploy: Deploy = try Deploy.parse([])
        deploy.globals = globals
        deploy.input.allow = allow
        deploy.answers = answers
        deploy.build = build
        return deploy
    }

    func run() async throws {
        var command = try options.command(words, in: .image(words[0]))
        command.keepsEntrypoint = entrypoint == nil && words.dropFirst().first != "--"
        command.arguments.insert(contentsOf: try entrypointWords() ?? [], at: 0)
        // A raw terminal does not return the cursor at a newline.
        let lineEnd = command.terminal == nil ? "" : "\r"
        let ports = try await ForwardedPort.open(try publish.map { try ForwardedPort($0) })
        let status = try await withOneConnection { client in
            try await address(&command, with: client)
            return try await options.run(command, with: client) { [console, publish] process in
                guard !publish.isEmpty else { return }
                try await client.call { api in
                    await ports.serve(process.container, on: process.node, api) { console.note($0 + lineEnd) }
                }
            }
        }
        if status != 0 { StellarPlatform.exit(Int32(truncatingIfNeeded: status)) }
    }
}
