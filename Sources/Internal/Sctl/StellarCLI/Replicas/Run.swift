import ArgumentParser
import StellarAPI
import StellarClient
import StellarCompose
import StellarCore
import StellarPlatform
import StellarRPC

struct Run: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "run",
        abstract: "Run a one-off command in a new container.",
        usage: "sctl [global options] run [options] <image or service> [--] [<command> ...]",
        discussion: """
            The container uses an image, or the image, environment, network and volumes of a service. 'shop.web' is \
            treated as a service if an app named 'shop' exists. The container is removed when the command exits, and \
            sctl exits with the command's exit code, with 127 if the command is not found, or with 125 if sctl fails.

            A service runs as it is deployed, whatever your files say now. Nothing is built.

            As in Docker, the command is passed to the entrypoint. A command after -- replaces the entrypoint instead. \
            Input and the terminal work as in 'sctl exec'. To name the project, write 'sctl -p APP run'.

            Without a command, the container runs the default command of the service or image. This is refused while \
            a replica is using the service's writable volumes or bind mounts. Stellar does not check a command that \
            you pass, so do not start a second database server on the same data.

            EXAMPLES:
              sctl run web rake db:migrate  # Run a migration in this project
              sctl run busybox -- sh        # Open a shell in the cluster network
              sctl run -p 8080:80 nginx     # Forward localhost:8080 to port 80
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

    @Flag(help: .noDeps) var noDeps = false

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
    private func target(with client: ClusterClient) async throws -> ExecCommand.Target {
        let name = words[0]
        guard !name.contains("/"), !name.contains(":") else { return .image(name) }
        let resolver = try resolver(nil)
        let resolved = try await resolver.target(name, for: .read)
        let app = String(name.prefix { $0 != "." })
        if resolved != name {
            if resolver.project.services.contains(name) {
                try await checkIsDeployed(name, as: resolved, client: client)
            }
            return .newContainer(service: resolved)
        }
        if try await client.apps().knownItems.contains(where: { $0.name == app }) {
            return .newContainer(service: name)
        }
        guard resolver.project.problem == nil else {
            throw Failure(
                "\(name) may be a service of that project; write APP.\(name), or \(name):latest for the image"
            )
        }
        return .image(name)
    }

    /// Throws if the service is not deployed, or if the checkout lacks one of the app's files.
    private func checkIsDeployed(_ key: String, as fullName: String, client: ClusterClient) async throws {
        guard let selection = Selection(fullName), let name = selection.service else { return }
        guard try await client.definition(of: selection.app).app.service(named: name) != nil else {
            throw Failure("\(fullName) is not deployed; to deploy it: \(Remedy("up", "-d", key))", status: .notFound)
        }
        var (options, lookups) = (LeadingOptions.current.projectOptions, DeployLookups(client: client))
        try await lookups.addRememberedFiles(to: &options, in: ".")
        guard let missing = options.drafts.flatMap(\.diagnostics).filter(\.isAboutMissingFile).nonEmpty else { return }
        throw Failure(
            missing,
            notes: ["To run the deployed service without these files, write \(fullName) instead of \(key)."]
        )
    }

    func run() async throws {
        var command = try options.command(words, in: .image(words[0]))
        command.keepsEntrypoint = entrypoint == nil && words.dropFirst().first != "--"
        command.arguments.insert(contentsOf: try entrypointWords() ?? [], at: 0)
        // A raw terminal does not return the cursor at a newline.
        let lineEnd = command.terminal == nil ? "" : "\r"
        let ports = try await ForwardedPort.open(try publish.map { try ForwardedPort($0) })
        let status = try await withCluster { client in
            command.target = try await target(with: client)
            return try await options.run(command, with: client) { [console, publish] process in
                guard !publish.isEmpty else { return }
                try await client.connection.use { api in
                    await ports.serve(process.container, on: process.node, api) { console.note($0 + lineEnd) }
                }
            }
        }
        if status != 0 { StellarPlatform.exit(Int32(truncatingIfNeeded: status)) }
    }
}
